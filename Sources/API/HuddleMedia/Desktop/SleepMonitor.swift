import MeshNet
import MeshWire

extension BusMessage.Target {
    /// What puts the machine to sleep ("org.freedesktop.login1", `systemd-logind`).
    package static let login = BusMessage.Target(
        name: "org.freedesktop.login1",
        path: "/org/freedesktop/login1",
        interface: "org.freedesktop.login1.Manager"
    )
}

/// Tells when the machine is about to sleep, and holds it up for a moment, and when it is awake again.
///
/// It does so by a lock of logind's, which is a descriptor: sleep begins once all who hold one have closed it.
package actor SleepMonitor {
    package enum Event: Hashable, Sendable {
        /// The machine sleeps within ``respite``, or as soon as ``letSleep()`` is called.
        case aboutToSleep
        /// It slept, or was about to and did not.
        case awake
    }

    /// How long the machine is held up at most.
    package static let respite = Duration.milliseconds(200)

    /// The loop's thread.
    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    private nonisolated let loop: EventLoop
    private let bus: BusConnection
    private let name: String
    private let hear: @Sendable (Event) -> Void
    private var lock: PassedDescriptor?
    private var isAboutToSleep = false
    private var timer: LoopTimer?

    /// Begins to watch; `hear` is called on the thread of the bus's loop.
    ///
    /// - Throws: ``BusError/refused(_:_:)`` if there is no logind, or it allows no delay.
    package init(
        on bus: BusConnection,
        name: String,
        hear: @escaping @Sendable (Event) -> Void
    ) async throws(BusError) {
        loop = bus.loop
        self.bus = bus
        self.name = name
        self.hear = hear
        timer = loop.makeTimer { [weak self] in self?.assumeIsolated { $0.letSleep() } }
        try await bus.listen(to: "PrepareForSleep", of: .login) { [weak self] signal in
            guard case .boolean(let isAboutToSleep)? = signal.body.first else { return }
            self?.assumeIsolated { $0.prepare(isAboutToSleep) }
        }
        try await takeLock()
    }

    isolated deinit {
        if let timer { loop.remove(timer) }
    }

    private func prepare(_ isAboutToSleep: Bool) {
        guard isAboutToSleep != self.isAboutToSleep else { return }
        self.isAboutToSleep = isAboutToSleep
        guard let timer else { return }
        loop.arm(timer, at: isAboutToSleep ? loop.now + Self.respite : nil)
        hear(isAboutToSleep ? .aboutToSleep : .awake)
        guard !isAboutToSleep else { return }
        // Without a lock the next sleep is told all the same, only with less time.
        Task { try? await takeLock() }
    }

    private func takeLock() async throws(BusError) {
        let words = ["sleep", name, "Notifying other viewers before sleep", "delay"]
        let answer = try await bus.call(.call(.login, "Inhibit", words.map(BusValue.string)))
        // One that comes too late would only hold the machine up.
        if !isAboutToSleep { lock = answer.passed }
    }

    /// Lets the machine sleep, since everything is done.
    package func letSleep() {
        if isAboutToSleep { lock = nil }
    }
}
