package import MeshNet

extension BusMessage.Target {
    /// What darkens and locks the screen ("Idle Inhibition Service", freedesktop.org).
    package static let screenSaver = BusMessage.Target(
        name: "org.freedesktop.ScreenSaver",
        path: "/org/freedesktop/ScreenSaver",
        interface: "org.freedesktop.ScreenSaver"
    )
}

/// Keeps the screen on while something runs: by the desktop, or by logind where that has no such service.
package actor ScreenInhibitor {
    private enum Hold {
        case cookie(UInt32)
        case lock(PassedDescriptor)
    }

    /// The loop's thread.
    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    private nonisolated let loop: EventLoop
    private let session: BusConnection?
    private let system: BusConnection?
    private let name: String
    private var hold: Hold?
    private var isWanted = false
    private var isAtWork = false

    private static let reason = "Playing media"

    /// An inhibitor that holds nothing; both buses live on `loop`.
    package init(
        on loop: EventLoop,
        session: BusConnection?,
        system: BusConnection?,
        name: String
    ) {
        self.loop = loop
        self.session = session
        self.system = system
        self.name = name
    }

    /// Keeps the screen on from now on, or no more; nothing happens where nobody offers that.
    package func keepOn(_ isWanted: Bool) {
        self.isWanted = isWanted
        guard !isAtWork, isWanted != (hold != nil) else { return }
        isAtWork = true
        Task { await work() }
    }

    /// Asks until what is held is what is wanted, which may change while an answer is awaited.
    private func work() async {
        defer { isAtWork = false }
        while isWanted != (hold != nil) {
            if let held = hold {
                hold = nil
                guard case .cookie(let cookie) = held else { continue }
                // If that fails, the service has gone, and the cookie with it.
                _ = try? await session?.call(.call(.screenSaver, "UnInhibit", [.uint32(cookie)]))
            } else {
                hold = await take()
                if hold == nil { return }
            }
        }
    }

    private func take() async -> Hold? {
        let words = [name, Self.reason].map(BusValue.string)
        let answer = try? await session?.call(.call(.screenSaver, "Inhibit", words))
        if let cookie = answer?.body.first?.code { return .cookie(cookie) }
        let idle = ["idle", name, Self.reason, "block"].map(BusValue.string)
        return (try? await system?.call(.call(.login, "Inhibit", idle)))?.passed.map(Hold.lock)
    }
}
