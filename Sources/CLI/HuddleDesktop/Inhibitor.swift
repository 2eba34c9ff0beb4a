import Glibc

/// Keeps the screen on during playback, and delays sleep until the other viewers have been told.
final class Inhibitor {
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
        system?.listen(to: "PrepareForSleep", of: Bus.logind)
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
            ?? system?.inhibit("idle", because: "Playing media", mode: "block")
    }

    private func delaySleep(_ isWanted: Bool) {
        release(sleepLock.take())
        if isWanted {
            sleepLock = system?.inhibit(
                "sleep",
                because: "Notifying other viewers before sleep",
                mode: "delay"
            )
        }
    }

    private func release(_ lock: BusValue?) {
        if case .descriptor(let number) = lock { close(number) }
        if case .cookie(let cookie) = lock {
            session?.call("UnInhibit", of: Self.screenSaver, [.cookie(cookie)])
        }
    }
}
