import MeshEngine
import MeshMessaging
import MeshNet

extension Node {
    typealias Post = @Sendable (Node, inout OutboundMessage, SessionKey, _ allowance: Int) -> Void
    private typealias IsolatedPost =
        @Sendable (isolated Node, inout OutboundMessage, SessionKey, Int) -> Void

    /// Passes a reliable send to the engine, for a task that runs in one of the node's turns.
    ///
    /// The cast is that of `assumeIsolated`, without its checks and its allocation. It is safe because
    /// the loop runs a task only on the node's thread, and never in the middle of the node's own work.
    static let postFromJob: Post = {
        let post: IsolatedPost = { node, message, session, allowance in
            let observer: FailureSink? = node.registry[session].failureSink
            let unattended: Unattended = Unattended(allowance: allowance, observer: observer)
            node.driver.post(&message, unattended)
        }
        return unsafe unsafeBitCast(post, to: Post.self)
    }()
}
