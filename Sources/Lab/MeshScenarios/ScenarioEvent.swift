import MeshConsensus
import MeshSession
import MeshSimulator

/// The events of one layer; a run can record no others, so the parser's list is complete.
protocol ScenarioEvent: RawRepresentable<String>, CaseIterable {}

/// What `event NAME` can name on the consensus layer.
enum ConsensusScenarioEvent: String, ScenarioEvent {
    case discarded, merged, left, linkShaky, linkSteady, evidence, stateReplaced, estranged
    case full, tagCollision, duplicateIdentity, buried, otherRoom

    init(_ refusal: JoinRefusal) {
        switch refusal {
        case .full: self = .full
        case .tagCollision: self = .tagCollision
        case .duplicateIdentity: self = .duplicateIdentity
        case .buried: self = .buried
        case .otherRoom: self = .otherRoom
        }
    }
}

/// What `event NAME` can name on the engine layer.
enum EngineScenarioEvent: String, ScenarioEvent {
    case discarded, merged, evidence, message
    case memberJoined, memberAway, memberBack, memberLeft, profileChanged, sessionStarted
    case sessionEnded, activityChanged, optionsChanged, participantJoined, participantAway
    case participantBack, participantReturned, participantLeft, leadChanged, leadModeChanged
    case stateRequested, valueChanged, conflictFound, conflictSettled, logAppended
    case logRolledBack, moveRefused, attachmentAdded, attachmentRemoved, playbackChanged
    case logReplaced, sessionChanged

    init(_ event: RoomEvent) {
        switch event {
        case .memberJoined: self = .memberJoined
        case .memberAway: self = .memberAway
        case .memberBack: self = .memberBack
        case .memberLeft: self = .memberLeft
        case .profileChanged: self = .profileChanged
        case .sessionStarted: self = .sessionStarted
        case .sessionEnded: self = .sessionEnded
        case .activityChanged: self = .activityChanged
        case .optionsChanged: self = .optionsChanged
        case .participantJoined: self = .participantJoined
        case .participantAway: self = .participantAway
        case .participantBack: self = .participantBack
        case .participantReturned: self = .participantReturned
        case .participantLeft: self = .participantLeft
        case .leadChanged: self = .leadChanged
        case .leadModeChanged: self = .leadModeChanged
        case .stateRequested: self = .stateRequested
        case .valueChanged, .valuesReplaced: self = .valueChanged
        case .conflictFound: self = .conflictFound
        case .conflictSettled: self = .conflictSettled
        case .logAppended: self = .logAppended
        case .logRolledBack: self = .logRolledBack
        case .logReplaced: self = .logReplaced
        case .sessionChanged: self = .sessionChanged
        case .moveRefused: self = .moveRefused
        case .attachmentAdded: self = .attachmentAdded
        case .attachmentRemoved: self = .attachmentRemoved
        case .playbackChanged: self = .playbackChanged
        }
    }
}

extension SimulatedLayer {
    /// The names of the events that a scenario on this layer can observe.
    var eventNames: [String] {
        self == .consensus
            ? ConsensusScenarioEvent.allCases.map(\.rawValue)
            : EngineScenarioEvent.allCases.map(\.rawValue)
    }
}
