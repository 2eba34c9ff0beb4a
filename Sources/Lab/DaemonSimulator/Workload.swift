import Huddle
import HuddleClient
import MeshCrypto
import MeshWire

/// One kind of use of the daemons, with the checks of what they answer.
protocol Workload: AnyObject {
    /// Whether nothing is under way that a slow link can delay for minutes.
    var isSettled: Bool { get }

    /// May start something on a machine that is in the room; called at each step while faults occur.
    func act(on machine: Machine) async
    /// Called at each step of the whole run.
    func step() async
    /// Called once, when every fault has been over for a while.
    func askLastQuestions()
    /// Checks what can be judged only at the end.
    func finish()
}

extension Workload {
    var isSettled: Bool { true }

    func step() {}
    func askLastQuestions() {}
    func finish() {}
}

extension Machine {
    /// What a receipt may call it.
    var names: [JSON] { [.string(name), .string(key.shortFingerprint)] }

    /// The members that its node takes for present, and that are in the room.
    func presentStays(among machines: [Machine]) async -> [Stay] {
        let members: [NodeID: Bool] = await members()
        return machines.filter { members[$0.key] == true }.compactMap(\.stay)
    }
}
