import Huddle
import MeshNet

/// Reads the channels on which the daemons of a room talk to each other, in each room that the node enters.
actor SharedChannels: LoopActor {
    typealias Handler = @Sendable (Message) async -> Void

    nonisolated let loop: EventLoop
    private let node: Node
    private let tasks: BackgroundTasks
    private let handlers: KeyValuePairs<String, Handler>
    private var open: Set<String> = []

    init(node: Node, tasks: BackgroundTasks, handlers: KeyValuePairs<String, Handler>) {
        (self.node, self.tasks, self.handlers, loop) = (node, tasks, handlers, node.loop)
    }

    /// Starts the readers that are not running; they end with the room's shared session.
    func update() async {
        guard open.count < handlers.count, let shared = await node.room?.shared else { return }
        for (channel, handler) in handlers where open.insert(channel).inserted {
            let feed: MessageFeed = await shared.feed(onInternal: channel)
            await tasks.run {
                // Without the preference, each message would wake the task on another thread first.
                await withTaskExecutorPreference(self.node.executor) {
                    await self.read(feed, with: handler)
                }
                await self.didEnd(channel)
            }
        }
    }

    private func read(_ feed: MessageFeed, with handler: Handler) async {
        while await feed.wait() {
            let messages: [Message] = feed.take(bytes: 128 << 10).messages
            for message in messages { await handler(message) }
            feed.confirm(messages.count)
        }
        feed.close()
    }

    /// A merge can end the shared session and start it again in one step.
    private func didEnd(_ channel: String) async {
        open.remove(channel)
        if await node.room?.shared.activity != nil { await update() }
    }
}
