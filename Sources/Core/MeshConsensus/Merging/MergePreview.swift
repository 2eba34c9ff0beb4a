import MeshWire

/// Follows the log of the leader that is about to merge this process's branch, while that branch goes on.
struct MergePreview: Sendable {
    private var notice: (leader: ProcessID, percent: UInt8, time: Instant)?
    private var catchUp: CatchUp?

    var source: ProcessID? { catchUp?.source }
    var deadline: Instant { catchUp?.resendAt ?? .distantFuture }

    /// Returns how far the transfer in either direction is, or `nil` if none is under way.
    func progress(now: Instant) -> CatchUpProgress? {
        guard let notice, now - notice.time < Timeout.stalledPreparation else { return nil }
        guard let catchUp else { return CatchUpProgress(.sending, percent: notice.percent) }
        return CatchUpProgress(.receiving, percent: catchUp.percent ?? 0)
    }

    mutating func receive(
        _ preparation: Message.Preparation,
        from leader: ProcessID,
        _ context: inout Context
    ) {
        guard context.log.isMember, context.view?.contains(leader) == false,
            notice?.leader == leader || progress(now: context.now) == nil
        else { return }
        notice = (leader, preparation.percent, context.now)
        if source != leader {
            catchUp = preparation.invites ? CatchUp(from: leader, goal: .preview, &context) : nil
        }
    }

    /// Takes an OFFER, ENTRIES, CHUNK or PAGE.
    mutating func receive(_ inbound: Inbound, _ context: inout Context) {
        if catchUp?.receive(inbound, protected: .zero, &context).isEmpty == false { catchUp = nil }
    }

    mutating func tick(_ context: inout Context) {
        guard let (leader, _, time) = notice else { return }
        guard context.now - time < Timeout.abandonedPreparation,
            context.view?.contains(leader) == false
        else { return self = MergePreview() }
        _ = catchUp?.tick(&context)
    }

    /// Hands over what was fetched from the leader of a promised view.
    mutating func take(from leader: ProcessID) -> CatchUp? {
        guard notice?.leader == leader else { return nil }
        return exchange(&self, with: MergePreview()).catchUp
    }
}
