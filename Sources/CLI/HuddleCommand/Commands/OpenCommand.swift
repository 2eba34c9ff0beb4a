import Foundation
import GroupActivities
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet

/// `huddle open`: shows the address that an activity names for those who lack its program, and opens it.
enum OpenCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let session = try choose(
            try invocation.ask(.sessions).decode(SessionList.self).sessions,
            invocation.operands.first
        )
        let url = try check(session.fallbackURL ?? "")
        if !invocation.wantsJSON {
            Terminal.print("\(session.activity.printable): \(Style.bold(url))")
        }
        let isOpened = invocation.has("--yes") || !invocation.wantsJSON && asks()
        if isOpened { try open(url) }
        if !invocation.wantsJSON { Terminal.print(isOpened ? "opened" : "not opened") }
        if invocation.wantsJSON {
            let answer: JSON = [
                "activity": .string(session.activity), "url": .string(url),
                "isOpened": .bool(isOpened),
            ]
            Terminal.print(answer.description)
        }
        return ExitCode.success
    }

    /// The session that is meant: the one named, or the only one that has an address.
    private static func choose(
        _ sessions: [SessionInfo],
        _ name: String?
    ) throws(Failure) -> SessionInfo {
        let named = sessions.filter { session in
            guard let name else { return session.fallbackURL != nil }
            return session.activity == name || session.id.hasPrefix(name)
        }
        guard let first = named.first else {
            throw Failure(
                name == nil ? "noAddress" : "noSession",
                name.map { "no such session: '\($0.printable)'" }
                    ?? "no active session has a web address",
                hint: "run 'huddle sessions' to list the active sessions"
            )
        }
        guard named.count == 1 else {
            throw .usage(
                "\(named.count) sessions match",
                hint: "specify one of: "
                    + named.map { $0.id.printable.prefix(8) }.joined(separator: ", "),
                command: "open"
            )
        }
        guard first.fallbackURL != nil else {
            throw Failure("noAddress", "'\(first.activity.printable)' has no web address")
        }
        return first
    }

    /// An address of another member is opened only if it is plain to read where it leads.
    private static func check(_ text: String) throws(Failure) -> String {
        var rules = CampaignRules()
        // A person looks at it and says yes; the program of a room may well be of its own network.
        rules.allowLocal = true
        do {
            return try rules.url(text).absoluteString
        } catch .rejected(let url, let reason) {
            throw Failure("unsafeAddress", "refusing to open '\(url.printable)': \(reason)")
        } catch {
            throw Failure("unsafeAddress", "refusing to open the address: \(error)")
        }
    }

    private static func asks() -> Bool {
        Terminal.show("open it? [y/N] ")
        Signals.release()
        let line = readLine()?.trimmed.lowercased()
        if !Terminal.isInteractive { Terminal.print() }
        return line == "y" || line == "yes"
    }

    private static func open(_ url: String) throws(Failure) {
        let process: ChildProcess = try ProcessLaunch(
            ["/usr/bin/env", "xdg-open", url],
            environment: wholeEnvironment()
        ).start()
        // Some browsers end with their last window only.
        guard let status = process.wait(within: .seconds(3))?.status, status != 0 else { return }
        throw Failure(
            "notOpened",
            status == 127
                ? "xdg-open is not installed"
                : "xdg-open exited with status \(status)",
            hint: "open \(url) in a browser",
            exit: status == 127 ? ExitCode.unsupported : ExitCode.failure
        )
    }
}
