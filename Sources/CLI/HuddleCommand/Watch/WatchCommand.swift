import Huddle
import HuddleConsole
import HuddleMedia

/// `huddle watch`: a film with others, each with a copy of their own.
enum WatchCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let plan = try WatchPlan(invocation)
        do {
            // Before anybody is told of a film that cannot be seen here.
            try plan.player.checkProgram()
        } catch {
            throw Failure(error)
        }
        let place = try await WatchRoom.enter(plan)
        do {
            let watcher = try await Watcher(plan, place)
            let code = await watcher.run()
            await place.node.stop()
            return code
        } catch {
            await place.node.stop()
            throw error
        }
    }
}
