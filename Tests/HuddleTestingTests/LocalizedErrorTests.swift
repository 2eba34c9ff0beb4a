import GroupActivities
import Huddle
import HuddleTesting
import MeshFaults
import MeshWire
import Testing

@Suite("Localized descriptions") struct LocalizedErrorTests {
    private static let errors: [(any Error, String)] = [
        (HuddleError(.noRoom, "no room"), "no room"),
        (JoinError.roomFull, "the room is full"),
        (MessengerError.tooLarge(size: 9, limit: 5), "9 bytes"),
        (ValueError.failed(HuddleError(.noRoom, "no room")), "no room"),
        (GroupSessionError.joinRefused(.locked), "is locked"),
        (JournalError.removed, "was removed"),
        (ArbiterError.refused("out of turn"), "refused: out of turn"),
        (EligibilityDiagnosis.nodeStopped, "was stopped"),
        (SimulationError.over(participant: "A"), "A's simulation"),
        (TransferError.notUTF8, "not valid UTF-8"),
        (CampaignError.missing("url"), "has no 'url'"),
        (ActivationError.refused("locked"), "activity: locked"),
        (WireError.truncated(at: 3), "malformed data"),
    ]

    @Test("each public error explains itself", arguments: errors)
    func description(error: any Error, text: String) {
        #expect(error.localizedDescription.contains(text))
    }

    @Test("invalid link conditions name the key") func conditions() {
        let error: (any Error)? = #expect(throws: FaultSyntaxError.self) {
            try LinkConditions(parsing: "loss much")
        }
        #expect(error?.localizedDescription.hasPrefix("loss: ") == true)
    }

    @Test("a hint is the recovery suggestion") func hints() {
        let errors: [any Error] = [
            HuddleError(.system, "", hint: "try again"), JoinError.notAdmitted,
        ]
        for error in errors {
            #expect((error as? any LocalizedError)?.recoverySuggestion == "try again")
        }
    }
}
