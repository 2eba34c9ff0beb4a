import Glibc
import HuddleConsole
import Synchronization

/// Shows desktop notifications through the session bus; without a desktop, it does nothing.
///
/// It has a thread of its own while any is open, so that a stuck service delays nothing else.
package final class Notifier: Sendable {
    /// Takes whether the user chose to accept.
    package typealias Response = @Sendable (Bool) -> Void

    private struct Notification {
        let summary: String
        let body: String
        let respond: Response?
        /// Part of its actions' names, so that only the service can invoke them.
        let secret: UInt64 = .random(in: 0...UInt64.max)
    }

    private static let service: Bus.Service = Bus.Service(
        name: "org.freedesktop.Notifications",
        path: "/org/freedesktop/Notifications",
        interface: "org.freedesktop.Notifications"
    )
    private static let busService: Bus.Service = Bus.Service(
        name: "org.freedesktop.DBus",
        path: "/org/freedesktop/DBus",
        interface: "org.freedesktop.DBus"
    )
    private static let openLimit: Int = 16

    /// What the thread is to do for each key; `nil` closes a notification.
    private let state: Mutex<(changes: [String: Notification?], isRunning: Bool)> = Mutex(
        ([:], false)
    )

    package init() {}

    /// Shows a notification in place of the one with the same key; with `respond`, it has two buttons.
    package func post(_ key: String, summary: String, body: String, respond: Response? = nil) {
        change(key, to: Notification(summary: summary, body: body, respond: respond))
    }

    package func close(_ key: String) { change(key, to: nil) }

    private func change(_ key: String, to notification: Notification?) {
        state.withLock { state in
            guard state.changes.count < 4 * Self.openLimit else { return }
            state.changes.updateValue(notification, forKey: key)
            if !exchange(&state.isRunning, with: true) { onThread { self.run() } }
        }
    }

    private func run() {
        var open: [(key: String, id: UInt32, content: Notification)] = []
        let bus: Bus? = Bus(isSystem: false)
        bus?.acceptsDirectedSignals = true
        bus?.receive = { signal, values in
            guard let index = open.firstIndex(where: { values.first == .cookie($0.id) }) else {
                return
            }
            guard signal == "ActionInvoked" else { return _ = open.remove(at: index) }
            for (name, isAccepted) in [("accept", true), ("decline", false)]
            where values.last == .string("\(name)-\(open[index].content.secret)") {
                open[index].content.respond?(isAccepted)
            }
        }
        for signal in ["ActionInvoked", "NotificationClosed"] {
            bus?.listen(to: signal, of: Self.service)
        }
        // IDs mean nothing to the next server, so what a server took with it is shown again.
        var (server, lost): (BusValue?, [String: Notification?]) = (nil, [:])
        while var changes = takeChanges(
            isIdle: open.isEmpty && lost.isEmpty || bus?.descriptor ?? -1 < 0
        ) {
            guard let bus else { continue }
            if exchange(&server, with: Self.server(on: bus)) != server {
                for entry in exchange(&open, with: []) { lost[entry.key] = entry.content }
            }
            if server != nil || !changes.isEmpty {
                changes.merge(exchange(&lost, with: [:])) { new, _ in new }
            }
            for (key, content) in changes {
                let old: UInt32? = open.first { $0.key == key }?.id
                open.removeAll { $0.key == key }
                if let content {
                    Self.notify(content, replacing: old, on: bus).map {
                        open.append((key, $0, content))
                    }
                }
                let surplus: UInt32? = open.count > Self.openLimit ? open.removeFirst().id : nil
                if let id = content == nil ? old : surplus {
                    bus.call("CloseNotification", of: Self.service, [.cookie(id)])
                }
            }
            // The first call may have started the server.
            if !changes.isEmpty { server = server ?? Self.server(on: bus) }
            bus.process()
            _ = waitReadable([bus.descriptor], within: .milliseconds(500))
        }
    }

    /// The unique name of the running notification server.
    private static func server(on bus: Bus) -> BusValue? {
        bus.call("GetNameOwner", of: busService, [.string(service.name)])
    }

    /// Returns `nil` when the thread is to end.
    private func takeChanges(isIdle: Bool) -> [String: Notification?]? {
        state.withLock { state in
            state.isRunning = !isIdle || !state.changes.isEmpty
            return state.isRunning ? exchange(&state.changes, with: [:]) : nil
        }
    }

    private static func notify(
        _ content: Notification,
        replacing old: UInt32?,
        on bus: Bus
    ) -> UInt32? {
        guard case .strings(let features)? = bus.call("GetCapabilities", of: service, []) else {
            return nil
        }
        let escaped: String = content.body.replacing("&", with: "&amp;").replacing(
            "<",
            with: "&lt;"
        )
        .replacing(">", with: "&gt;")
        let actions: [String] = [
            "accept-\(content.secret)", "Accept", "decline-\(content.secret)", "Decline",
        ]
        let reply: BusValue? = bus.call(
            "Notify",
            of: service,
            [
                .string("Huddle"), .cookie(old ?? 0), .string(""), .string(content.summary),
                .string(features.contains("body-markup") ? escaped : content.body),
                .strings(content.respond != nil && features.contains("actions") ? actions : []),
                .dictionary([:]), .int32(-1),
            ]
        )
        return if case .cookie(let id)? = reply { id } else { nil }
    }
}
