import Glibc

/// Keeps the screen on during playback, and delays sleep until the other viewers have been told.
final class Inhibitor {
    private static let login: Bus.Service = Bus.Service(
        name: "org.freedesktop.login1",
        path: "/org/freedesktop/login1",
        interface: "org.freedesktop.login1.Manager"
    )
    private static let screenSaver: Bus.Service = Bus.Service(
        name: "org.freedesktop.ScreenSaver",
        path: "/org/freedesktop/ScreenSaver",
        interface: "org.freedesktop.ScreenSaver"
    )

    private let session: Bus?
    private let system: Bus?
    /// A descriptor from logind, or a cookie from the screen saver.
    private var sleepLock: BusValue?
    private var screenLock: BusValue?

    var delaysSleep: Bool { sleepLock != nil }

    init(session: Bus?, system: Bus?, handler: @escaping (Desktop.Event) -> Void) {
        (self.session, self.system) = (session, system)
        system?.receive = { [weak self] _, values in
            let isSleeping: Bool = values == [.boolean(true)]
            handler(isSleeping ? .aboutToSleep : .awake)
            if isSleeping { usleep(200_000) }
            self?.delaySleep(!isSleeping)
        }
        system?.listen(to: "PrepareForSleep", of: Self.login)
        delaySleep(true)
    }

    func keepScreenOn(_ isWanted: Bool) {
        release(screenLock.take())
        guard isWanted else { return }
        screenLock =
            session?.call(
                "Inhibit",
                of: Self.screenSaver,
                [.string("Huddle"), .string("Playing media")]
            )
            ?? lock("idle", "Playing media", mode: "block")
    }

    private func delaySleep(_ isWanted: Bool) {
        release(sleepLock.take())
        if isWanted {
            sleepLock = lock("sleep", "Notifying other viewers before sleep", mode: "delay")
        }
    }

    private func lock(_ what: String, _ reason: String, mode: String) -> BusValue? {
        system?.call(
            "Inhibit",
            of: Self.login,
            [what, "Huddle", reason, mode].map(BusValue.string)
        )
    }

    private func release(_ lock: BusValue?) {
        if case .descriptor(let number) = lock { close(number) }
        if case .cookie(let cookie) = lock {
            session?.call("UnInhibit", of: Self.screenSaver, [.cookie(cookie)])
        }
    }
}
