import MeshWire

/// A decoded message, with the process that wrote it.
struct Inbound: Sendable {
    let message: Message
    let header: MessageHeader
    let sender: ProcessID
    /// Whether another member carried it here.
    var isRelayed: Bool = false

    /// The sender's view, or the view that it is forming.
    var epoch: Epoch { header.epoch }

    func has(_ flag: UInt16) -> Bool { header.flags & flag != 0 }

    /// Returns whether the header names the right sender, receiver and room.
    func isAddressed(_ context: Context) -> Bool {
        let isOfRoom: Bool =
            switch message {
            case .join: header.roomTag == 0 || header.roomTag == context.log.roomTag
            case .offer, .leaveAnswer, .kicked:
                context.log.genesis == nil || header.roomTag == context.log.roomTag
            default: context.log.genesis != nil && header.roomTag == context.log.roomTag
            }
        return isOfRoom && header.sender == sender.tag && sender.tag != 0
            && sender.tag != context.me.tag && header.receiver == context.me.tag
            && !context.log.replica.isBuried(sender.tag)
    }

    /// Returns whether the sender wrote it as a member of this process's view.
    func isInView(_ context: Context) -> Bool {
        epoch == context.view?.epoch && context.view?.rank(of: sender.tag) != nil
    }
}
