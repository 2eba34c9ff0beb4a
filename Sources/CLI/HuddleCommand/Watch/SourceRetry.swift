import HuddleMedia
import MeshStore
import MeshWire

/// Decides when to open an item again that has failed, or whose file has grown past a premature end.
struct SourceRetry {
    private let file: FilePath?
    private var size: UInt64?
    private var delay: Duration = .seconds(1)
    private var due: Instant?

    init(_ target: MediaTarget? = nil) {
        file = if case .file(let path, _) = target { try? path.resolved() } else { nil }
        size = currentSize
    }

    private var currentSize: UInt64? {
        if case .file(let size, _)? = try? file?.kind() { size } else { nil }
    }

    mutating func isDue(_ state: PlayerState, isBehind: Bool, now: Instant) -> Bool {
        if case .failed(.cannotPlay) = state.stage {
        } else if !isBehind || !state.isAtEnd || currentSize == size {
            due = nil
            return false
        }
        due = due ?? now + delay
        guard let due, due <= now else { return false }
        (self.due, size, delay) = (nil, currentSize, min(delay * 2, .seconds(file == nil ? 4 : 30)))
        return true
    }
}
