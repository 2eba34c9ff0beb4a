import Glibc
import HuddleConsole

/// Delays the machine's sleep and shutdown until the process has prepared for them.
///
/// Without a system bus or logind, it does nothing.
package enum PowerMonitor {
    private enum Event: Sendable {
        /// logind waits until the descriptor is closed.
        case willSuspend(inhibitor: Int32?)
        case didResume
    }

    /// Runs for the rest of the process, and calls one handler at a time.
    ///
    /// `didResume` follows a sleep, or a shutdown that was canceled.
    package static func start(
        willSuspend: @escaping @Sendable () async -> Void,
        didResume: @escaping @Sendable () async -> Void
    ) {
        let (events, continuation) = AsyncStream.makeStream(of: Event.self)
        // sd-bus blocks, so it gets a thread of its own.
        onThread {
            listen { continuation.yield($0) }
            continuation.finish()
        }
        Task.detached {
            for await event in events {
                switch event {
                case .willSuspend(let inhibitor):
                    await willSuspend()
                    if let inhibitor { close(inhibitor) }
                case .didResume: await didResume()
                }
            }
        }
    }

    /// Returns when the connection to the bus ends.
    private static func listen(emit: @escaping (Event) -> Void) {
        guard let bus = Bus(isSystem: true) else { return }
        var inhibitor: Int32?
        bus.receive = { [unowned bus] _, values in
            guard values == [.boolean(false)] else {
                return emit(.willSuspend(inhibitor: inhibitor.take()))
            }
            emit(.didResume)
            inhibitor = inhibitor ?? takeInhibitor(on: bus)
        }
        for signal in ["PrepareForSleep", "PrepareForShutdown"] {
            bus.listen(to: signal, of: Bus.logind)
        }
        inhibitor = takeInhibitor(on: bus)
        bus.process()
        while bus.descriptor >= 0 {
            _ = waitReadable([bus.descriptor], within: .seconds(3600))
            bus.process()
        }
        if let inhibitor { close(inhibitor) }
    }

    private static func takeInhibitor(on bus: Bus) -> Int32? {
        let reason: String = "Handing the room over to another member"
        guard
            case .descriptor(let number)? = bus.inhibit(
                "sleep:shutdown",
                because: reason,
                mode: "delay"
            )
        else { return nil }
        return number
    }
}
