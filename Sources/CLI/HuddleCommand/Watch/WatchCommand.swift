import Huddle
import HuddleConsole
import HuddleMedia
import HuddleWeb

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
        let guests: WebEndpoint? = try await plan.guests?.endpoint(
            nodeAt: plan.socket,
            usesItsRoom: plan.invitation == nil
        )
        let screen: WatchScreen = WatchScreen(isJSON: plan.wantsJSON)
        let web: WebSite? = try guests.map { guests throws(Failure) in
            try WebSite(
                socket: nil,
                owner: nil,
                guests: guests,
                places: ControlSocketPath.places(),
                downloads: DownloadFolder.of(nodeAt: plan.socket)
            ) { line in Task { @MainActor in screen.note(line) } }
        }
        let place = try await WatchRoom.enter(plan)
        do {
            let watcher = try await Watcher(plan, place, screen: screen, web: web)
            let code = await watcher.run()
            await web?.stop()
            await place.stop()
            return code
        } catch {
            await web?.stop()
            await place.stop()
            throw error
        }
    }
}
