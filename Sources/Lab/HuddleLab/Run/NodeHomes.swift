import Huddle
import HuddleConsole
import Synchronization

/// The folders that real nodes keep across restarts, each with its ``FolderKeeper``.
final class NodeHomes: Sendable {
    private let homes: Mutex<[Int: (path: String, keeper: AgentChannel)]> = Mutex([:])
    private let files: RunFiles?

    /// `files` receives the programs' data when it is collected.
    init(files: RunFiles?) { self.files = files }

    /// Returns a node's folder; the first call creates it through `command`, on the node's machine.
    func path(
        for plan: AgentPlan,
        through command: [String],
        place: String = ""
    ) async throws(Failure) -> String {
        if let known = homes.withLock({ $0[plan.index] }) { return known.path }
        let keeper: AgentChannel = try AgentChannel(
            command,
            role: .folder(FolderKeeper.Request(node: plan.index, lifetime: plan.duration + 1200)),
            nodes: plan.index...plan.index,
            subject: "\(plan.name): its process" + place
        ) { [files] in files?.add($0) }
        do {
            let path: String = try await keeper.reply()
            homes.withLock { $0[plan.index] = (path, keeper) }
            return path
        } catch {
            await keeper.kill()
            throw error
        }
    }

    /// Copies the programs' data into the run's files.
    func collect() async throws(Failure) {
        let keepers: [AgentChannel] = homes.withLock { $0.values.map(\.keeper) }
        for keeper in keepers { keeper.send(.report) }
        for keeper in keepers { _ = try await keeper.reply() }
    }

    /// Deletes the folders, after all nodes have been killed.
    func delete() async {
        let keepers: [AgentChannel] = homes.withLock {
            exchange(&$0, with: [:]).values.map(\.keeper)
        }
        for keeper in keepers { keeper.closeInput() }
        for keeper in keepers { await keeper.kill() }
    }
}
