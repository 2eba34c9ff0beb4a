import Huddle
import MeshNet

/// Reads the channels on which the daemons of a room talk to each other, in each room that the node enters.
actor SharedChannels: LoopActor {
    typealias Handler = @Sendable ([UInt8]) async -> Void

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
            let messages: MailboxSequence<Message> = await shared.messages(on: channel)
            await tasks.run {
                for await message in messages { await handler(message.payload) }
                await self.didEnd(channel)
            }
        }
    }

    /// A merge can end the shared session and start it again in one step.
    private func didEnd(_ channel: String) async {
        open.remove(channel)
        if await node.room?.shared.activity != nil { await update() }
    }
}
