import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshSession
import MeshSimulator

/// Why a command of a scenario was refused.
struct ScenarioRefusal {
    /// What `refused WHY` can name; a run can report no others, so the parser's list is complete.
    enum Reason: String, CaseIterable {
        case mismatch, notJoined, notPrimary, suspended, inDoubt, busy, tooLarge, noStore,
            badSignature
        case originExpired, sequenceReused, malformed, invalid, full, notMember
        case noSuchSession, sessionExists, alreadyJoined, locked, banned, noSuchParticipant
        case participantAway, notExpired, notLead, notInitiator, notLeader, noLead
        case versionMismatch, wrongKind, outOfRange, noSuchConflict, noSuchAttachment
        case moveDecided, stale, notActive, left, peerLost, expired, cancelled, backlogFull
        case tooManyChannels, unread, notFound, unconfirmed, incompatible, roomFull, unreachable
        case ownInvite, notAdmitted, evicted
    }

    /// The reason with its details, as the transcript shows it.
    let text: String
    private let reason: Reason
    /// The same in one word, if ``text`` has spaces: `suspended(1,2)`.
    private var word: String?

    /// Returns the reasons that occur on a layer.
    static func names(on layer: SimulatedLayer) -> [String] {
        let consensus: [Reason] = [
            .mismatch, .left, .notJoined, .suspended, .inDoubt, .busy, .tooLarge, .noStore,
            .badSignature, .originExpired, .sequenceReused,
        ]
        let engine: [Reason] = Reason.allCases.filter { $0 != .mismatch }
        return (layer == .consensus ? consensus : engine).map(\.rawValue)
    }

    /// Whether `name` is this reason, with or without its details.
    func matches(_ name: String) -> Bool { name == reason.rawValue || name == text || name == word }

    init(reason: Reason) {
        self.reason = reason
        text = reason.rawValue
    }

    init(_ error: SubmitError, on layer: SimulatedLayer) {
        var word: String?
        switch error {
        case .suspended(let have, let need):
            reason = .suspended
            word = "suspended(\(have),\(need))"
        case .notJoined: reason = .notJoined
        case .notPrimary: reason = .notPrimary
        case .inDoubt: reason = .inDoubt
        case .busy: reason = .busy
        case .tooLarge: reason = .tooLarge
        case .noStore: reason = .noStore
        case .badSignature: reason = .badSignature
        case .originExpired: reason = .originExpired
        case .sequenceReused: reason = .sequenceReused
        }
        text = (layer == .consensus ? word : nil) ?? "\(error)"
        self.word = word
    }

    init(_ refusal: CommandRefusal) {
        switch refusal {
        case .malformed: reason = .malformed
        case .invalid: reason = .invalid
        case .tooLarge: reason = .tooLarge
        case .full: reason = .full
        case .notMember: reason = .notMember
        case .noSuchSession: reason = .noSuchSession
        case .sessionExists: reason = .sessionExists
        case .notJoined: reason = .notJoined
        case .alreadyJoined: reason = .alreadyJoined
        case .locked: reason = .locked
        case .banned: reason = .banned
        case .noSuchParticipant: reason = .noSuchParticipant
        case .participantAway: reason = .participantAway
        case .notExpired: reason = .notExpired
        case .notLead: reason = .notLead
        case .notInitiator: reason = .notInitiator
        case .notLeader: reason = .notLeader
        case .noLead: reason = .noLead
        case .versionMismatch: reason = .versionMismatch
        case .wrongKind: reason = .wrongKind
        case .outOfRange: reason = .outOfRange
        case .noSuchConflict: reason = .noSuchConflict
        case .noSuchAttachment: reason = .noSuchAttachment
        case .moveDecided: reason = .moveDecided
        case .stale, .fenced: reason = .stale
        }
        text = reason.rawValue
    }

    init(_ failure: SendFailure) {
        switch failure {
        case .notActive: reason = .notActive
        case .left: reason = .left
        case .peerLost: reason = .peerLost
        case .expired: reason = .expired
        case .cancelled: reason = .cancelled
        case .tooLarge: reason = .tooLarge
        case .backlogFull: reason = .backlogFull
        case .tooManyChannels: reason = .tooManyChannels
        case .unread: reason = .unread
        }
        text = "\(failure)"
    }

    init(_ failure: ProtocolFailure) {
        switch failure {
        case .notJoined: reason = .notJoined
        case .ended: reason = .left
        case .tooManyPending: reason = .busy
        case .timedOut: reason = .expired
        case .noArbiter: reason = .noLead
        case .refused: reason = .invalid
        }
        text = reason.rawValue
    }

    init(_ failure: AdmissionFailure) {
        switch failure {
        case .notFound: reason = .notFound
        case .unconfirmed: reason = .unconfirmed
        case .incompatible: reason = .incompatible
        case .roomFull: reason = .roomFull
        case .unreachable: reason = .unreachable
        case .busy: reason = .busy
        case .ownInvite, .duplicateIdentity: reason = .ownInvite
        case .notAdmitted: reason = .notAdmitted
        case .evicted: reason = .evicted
        }
        text = "\(failure)"
    }
}
