import Glibc
import HuddleConsole
package import HuddleMedia
import MeshNet
import MeshWire
import Synchronization

/// Connects a player to media keys, the screen saver and system sleep, for the rest of the process.
///
/// It has a thread of its own, so that a stuck service delays nothing else.
package final class Desktop: Sendable {
    package enum Event: Hashable, Sendable {
        case request(MediaRequest)
        /// The machine sleeps within 200 ms.
        case aboutToSleep
        case awake
        /// What does not work here, as a sentence.
        case unavailable(String)
    }

    private let status: Mutex<MediaStatus> = Mutex(MediaStatus())

    package init(handler: @escaping @Sendable (Event) -> Void) {
        onThread { self.run(handler) }
    }

    package func update(_ new: MediaStatus) { status.withLock { $0 = new } }

    private func run(_ handler: @escaping (Event) -> Void) {
        let (session, system): (Bus?, Bus?) = (Bus(isSystem: false), Bus(isSystem: true))
        let player: Bus.Service = Bus.Service(
            name: "org.mpris.MediaPlayer2.huddle.instance\(getpid())",
            path: "/org/mpris/MediaPlayer2",
            interface: "org.mpris.MediaPlayer2.Player"
        )
        var shown: MediaStatus = MediaStatus()
        session?.property = { name in
            name == "Position"
                ? .integer(shown.position(at: SystemClock.now()) / 1000) : shown.properties[name]
        }
        session?.receive = { name, values in
            if let request = shown.request(name, values, now: SystemClock.now()) {
                handler(.request(request))
            }
        }
        let inhibitor: Inhibitor = Inhibitor(session: session, system: system, handler: handler)
        let missing: [String] = [
            session?.publish(player) == true ? nil : "media keys will not work",
            inhibitor.delaysSleep ? nil : "system sleep cannot be detected in advance",
        ].compactMap(\.self)
        if !missing.isEmpty {
            handler(
                .unavailable(
                    "Some D-Bus services are unavailable: \(missing.joined(separator: ", and "))."
                )
            )
        }
        let buses: [Bus] = [session, system].compactMap(\.self)
        while buses.contains(where: { $0.descriptor >= 0 }) {
            let old: MediaStatus = exchange(&shown, with: status.withLock(\.self))
            let before: [String: BusValue] = old.properties
            for (name, value) in shown.properties where value != before[name] {
                session?.emitChange(of: name, in: player)
            }
            // Drift corrections are far smaller than this, and a viewer's seeks larger.
            let expected: Int64 = old.track == shown.track ? old.position(at: shown.instant) : 0
            if abs(shown.position - expected) >= 300_000_000 {
                session?.emitSeek(to: shown.position / 1000, in: player)
            }
            if shown.isPlaying != old.isPlaying { inhibitor.keepScreenOn(shown.isPlaying) }
            for bus in buses { bus.process() }
            _ = waitReadable(buses.map(\.descriptor), within: .milliseconds(200))
        }
    }
}
