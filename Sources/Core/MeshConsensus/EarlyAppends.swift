import MeshWire

/// APPEND messages that overtook an earlier one, held until the log reaches them.
struct EarlyAppends: Sendable {
    /// The leader retransmits whatever exceeds these limits.
    private static let capacity: Int = 512
    private static let byteLimit: Int = 1 << 20

    /// The view in which all of `appends` were sent.
    private var epoch: Epoch = .zero
    private var appends: [Message.Append] = []

    mutating func insert(_ append: Message.Append, in epoch: Epoch) {
        if epoch != self.epoch { (self.epoch, appends) = (epoch, []) }
        appends.removeAll {
            $0.previous == append.previous && $0.entries.count <= append.entries.count
        }
        let bytes: Int = appends.lazy.flatMap(\.entries).reduce(0) { $0 + $1.bytes.count }
        if appends.count < Self.capacity, bytes < Self.byteLimit { appends.append(append) }
    }

    /// Removes and returns a message that leaves no gap after `head`.
    mutating func take(following head: UInt64, in epoch: Epoch) -> Message.Append? {
        guard epoch == self.epoch else { return nil }
        return appends.firstIndex { $0.previous <= head }.map { appends.remove(at: $0) }
    }
}
