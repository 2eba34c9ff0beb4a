import Foundation
package import MeshNet

/// The desktop around a player: media keys and controls (MPRIS), sleep of the machine, and the screen's.
///
/// It lives on the player's loop, whose thread therefore calls it by `assumeIsolated`. Nothing here fails: where
/// there is no such desktop, or it goes away, nobody calls and nothing happens; ``complaint`` says so once.
package actor Desktop {
    /// What the desktop tells.
    package enum Event: Hashable, Sendable {
        /// A person asked for something, and may.
        case request(MediaRequest)
        /// The machine sleeps soon, or woke up.
        case sleep(SleepMonitor.Event)
    }

    /// The thread that it lives on.
    package nonisolated let loop: EventLoop

    /// The loop's thread.
    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    /// What this desktop lacks, in a sentence for the log; `nil` if nothing.
    package private(set) var complaint: String?
    /// The player's name on the bus; `nil` without one.
    package private(set) var busName: String?

    private let hear: @Sendable (Event) -> Void
    private var player: MediaPlayerService
    private var session: BusConnection?
    private var system: BusConnection?
    private var screen: ScreenInhibitor?
    private var sleep: SleepMonitor?

    /// So many players of one process have names of their own.
    private static let instanceLimit = 64

    private init(
        on loop: EventLoop,
        name: String,
        hear: @escaping @Sendable (Event) -> Void
    ) {
        self.loop = loop
        self.hear = hear
        player = MediaPlayerService(name: name)
    }

    /// Shows a player to the desktop; this takes milliseconds, or seconds if a service has to start or is stuck.
    ///
    /// - Parameters:
    ///   - loop: Where it lives.
    ///   - name: What people see the player called.
    ///   - environment: Says where the buses are.
    ///   - hear: Called on the loop's thread with what the desktop tells.
    /// - Returns: The desktop; to let go of it is to leave.
    package static func join(
        on loop: EventLoop,
        name: String = "Huddle",
        environment: [String: String] = ProcessInfo.processInfo.environment,
        hear: @escaping @Sendable (Event) -> Void
    ) async -> Desktop {
        let desktop = Desktop(on: loop, name: name, hear: hear)
        await desktop.connect(environment)
        return desktop
    }

    private func connect(_ environment: [String: String]) async {
        let name = player.name
        session = try? await BusConnection(to: BusAddress.session(environment), on: loop) {
            [weak self] call in
            self?.assumeIsolated { $0.answer(call) }
        }
        busName = await takeName()
        system = try? await BusConnection(to: BusAddress.system(environment), on: loop)
        screen = ScreenInhibitor(on: loop, session: session, system: system, name: name)
        if let system {
            sleep = try? await SleepMonitor(on: system, name: name) { [hear] in hear(.sleep($0)) }
        }
        let missing = [
            busName == nil ? "media keys will not work" : nil,
            sleep == nil ? "system sleep cannot be detected in advance" : nil,
        ].compactMap(\.self)
        guard !missing.isEmpty else { return }
        complaint = "Some D-Bus services are unavailable: \(missing.joined(separator: ", and "))."
    }

    private func takeName() async -> String? {
        let id = ProcessInfo.processInfo.processIdentifier
        for number in 1...Self.instanceLimit {
            let name = "\(MediaPlayerService.root).huddle.instance\(id)"
            let own = number == 1 ? name : "\(name)_\(number)"
            guard let isOurs = try? await session?.take(name: own) else { return nil }
            if isOurs { return own }
        }
        return nil
    }

    private func answer(_ call: BusMessage) -> BusMessage? {
        guard let (reply, request) = player.answer(call, now: loop.now) else { return nil }
        if let request { hear(.request(request)) }
        return reply
    }

    /// Shows what is on now; cheap enough for every frame.
    package func update(_ status: MediaPlayerService.Status) {
        for signal in player.update(status) {
            session?.assumeIsolated { _ = $0.send(signal) }
        }
        screen?.assumeIsolated { $0.keepOn(status.isPlaying) }
    }

    /// Lets the machine sleep, once everything is done that ``SleepMonitor/Event/aboutToSleep`` asks for.
    package func letSleep() {
        sleep?.assumeIsolated { $0.letSleep() }
    }

    /// Leaves the desktop, as letting go of it does.
    package func leave() {
        session?.assumeIsolated { $0.close() }
        system?.assumeIsolated { $0.close() }
        (session, system, screen, sleep) = (nil, nil, nil, nil)
    }
}
