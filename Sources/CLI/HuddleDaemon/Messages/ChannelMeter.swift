import MeshWire

/// Measures how much this node's clients publish on each channel, over the last five to ten seconds.
struct ChannelMeter {
    struct Topic: Hashable {
        let session: SessionID
        let name: [UInt8]
    }

    /// Messages and bytes per second.
    struct Rate {
        var messages: Double = 0
        var bytes: Double = 0
    }

    private struct Window {
        let start: Instant
        var messages: Int = 0
        var bytes: Int = 0
    }

    static let channelLimit: Int = 16_384
    private static let window: Duration = .seconds(5)

    private var windows: [Topic: (previous: Window, current: Window)] = [:]
    private var nextSweep: Instant = .distantPast

    mutating func count(messages: Int, bytes: Int, on topic: Topic, now: Instant) {
        if nextSweep <= now {
            windows = windows.filter { Self.isRecent($0.value.current, now: now) }
            nextSweep = now + Self.window
        }
        let known: (previous: Window, current: Window)? = windows[topic]
        guard known != nil || windows.count < Self.channelLimit else { return }
        var previous: Window = known?.previous ?? Window(start: now)
        var current: Window = known?.current ?? previous
        if now - current.start >= Self.window {
            previous = Self.isRecent(current, now: now) ? current : Window(start: now)
            current = Window(start: now)
        }
        current.messages += messages
        current.bytes += bytes
        windows[topic] = (previous, current)
    }

    func rates(now: Instant) -> [Topic: Rate] {
        windows.compactMapValues { previous, current in
            guard Self.isRecent(current, now: now) else { return nil }
            let seconds: Double = max((now - previous.start) / .seconds(1), 1)
            return Rate(
                messages: Double(previous.messages + current.messages) / seconds,
                bytes: Double(previous.bytes + current.bytes) / seconds
            )
        }
    }

    private static func isRecent(_ window: Window, now: Instant) -> Bool {
        now - window.start < Self.window * 2
    }
}
