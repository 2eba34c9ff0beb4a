import MeshWire

/// A fast message that waits for its packet.
struct PendingFast: Sendable {
    let token: UInt64
    var header: FastHeader
    let bytes: [UInt8]
    let queued: Instant
    let expires: Instant?
    let fragmentCount: Int
    let fragmentBytes: Int
    let reportsOutcome: Bool
    /// The next fragment to send; above zero it is under way.
    var fragment = 0

    /// When it is dropped.
    func dropped(after wait: Duration) -> Instant {
        min(queued + wait, expires ?? .distantFuture)
    }
}

/// Fast messages on their way out: few, and the newest first when not all fit.
struct FastSender: Sendable {
    static let countMaximum = 256
    static let byteMaximum = 1 << 20

    var pending: InPlaceArray<PendingFast> = []
    private(set) var byteCount = 0
    /// How many of them have several fragments, and so may be under way.
    private var cutCount = 0

    var isEmpty: Bool { pending.isEmpty }

    mutating func append(_ message: PendingFast) {
        byteCount += message.bytes.count
        if message.fragmentCount > 1 { cutCount += 1 }
        pending.append(message)
    }

    mutating func remove(at index: Int) -> PendingFast {
        let message = pending.remove(at: index)
        byteCount -= message.bytes.count
        if message.fragmentCount > 1 { cutCount -= 1 }
        return message
    }

    /// The message to send next: one under way, else the oldest if all fit, else the newest.
    ///
    /// `latest` values wait for their interval unless `latestMayLeave`.
    func next(room: Int, latestMayLeave: Bool) -> Int? {
        if cutCount > 0, let index = pending.firstIndex(where: { $0.fragment > 0 }) { return index }
        func mayLeave(_ message: PendingFast) -> Bool { latestMayLeave || !message.header.isLatest }
        return byteCount + 40 * pending.count <= room
            ? pending.firstIndex(where: mayLeave) : pending.lastIndex(where: mayLeave)
    }

    mutating func removeAll() {
        pending.removeAll()
        (byteCount, cutCount) = (0, 0)
    }
}
