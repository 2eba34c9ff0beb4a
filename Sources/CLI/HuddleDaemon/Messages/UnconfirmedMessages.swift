import MeshWire

/// The messages that a client has been sent and has not confirmed, with the source of each.
struct UnconfirmedMessages {
    private var runs: Queue<(count: Int, confirm: (Int) -> Void)> = Queue()
    /// The confirmed messages of the first run.
    private var offset: Int = 0
    private var total: Int = 0

    var isEmpty: Bool { total == 0 }

    /// Adds a run of messages; `confirm` passes confirmations to their source.
    mutating func append(_ count: Int, confirm: @escaping (Int) -> Void) {
        guard count > 0 else { return }
        runs.append((count, confirm))
        total += count
    }

    /// Confirms the oldest messages; returns `false` and does nothing if there are fewer.
    mutating func confirm(_ count: Int) -> Bool {
        guard count <= total else { return false }
        total -= count
        var remaining: Int = count
        while remaining > 0, let run = runs.first {
            let part: Int = min(remaining, run.count - offset)
            (remaining, offset) = (remaining - part, offset + part)
            if offset == run.count { (_, offset) = (runs.popFirst(), 0) }
            run.confirm(part)
        }
        return true
    }
}
