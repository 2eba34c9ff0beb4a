import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl

/// `huddle values watch`: prints changes to standard output, and to standard error whether they are current.
enum ValueWatchCommand {
    private struct Start: Decodable {
        let values: [ValueInfo]?
        let isOutdated: Bool?
    }

    /// Prints each change as it comes, until a signal, or the end of the session, room or node.
    static func run(_ invocation: Invocation, key: String?) throws(Failure) -> Int32 {
        let client: ControlClient = try invocation.connect()
        let request: Request = .subscribe(
            topic: "values",
            session: invocation.value("--session"),
            key: key,
            prefix: invocation.value("--prefix"),
            initial: invocation.has("--initial") ? true : nil
        )
        let start: Start = try client.ask(request).decode()
        if start.isOutdated == true { report(.outdated, invocation) }
        for value in start.values ?? [] {
            let event: JSON = .object(
                [JSON.Member("event", "value")] + (JSON(encoding: value).members ?? [])
            )
            Terminal.print(invocation.wantsJSON ? event.description : line(for: value))
        }
        while true {
            if let signal = Signals.take() { return Signals.exitCode(signal) }
            guard let event = try client.nextEvent(within: .milliseconds(100)) else { continue }
            if let error = event.header.error { throw error }
            if let kind = event.header.event.flatMap(EventKind.init), kind != .value {
                report(kind, invocation)
            } else {
                try invocation.show(event, line)
            }
        }
    }

    /// Standard output has only values, because a script would take any other line for one.
    private static func report(_ kind: EventKind, _ invocation: Invocation) {
        let event: JSON = ["event": .string(kind.rawValue)]
        let text: String =
            kind == .outdated
            ? "huddle: warning: this member is cut off from the room's primary side, so the values may be outdated"
            : "huddle: the values are current again"
        Terminal.log(invocation.wantsJSON ? event.description : text)
    }

    private static func line(for change: ValueInfo) -> String {
        let key: String = Style.bold(change.key.printable)
        guard let value = change.value else { return "\(key) \(Style.dim("deleted"))" }
        return "\(key) \(value.printable)  \(Style.dim(change.revision.shown))"
    }
}
