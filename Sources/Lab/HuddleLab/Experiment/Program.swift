/// A user's command that runs beside some nodes; times are in seconds since the start of a run.
struct Program: Codable, Sendable {
    let name: String
    let command: [String]
    let nodes: [Int]
    let start: Double
    let end: Double
    /// The seconds between SIGTERM and SIGKILL.
    let grace: Double
    /// A server starts before all programs and outlasts them, and its output is not part of the history.
    let isServer: Bool
    /// Whether the run waits until the program prints `{"ready": true}`, or the server's probe succeeds.
    let saysReady: Bool
    /// The command that succeeds once a server is ready.
    let probe: [String]?

    init(_ workload: Workload, _ fields: Fields) throws(FileError) {
        let place: JSON5 = try fields.require("command")
        name = workload.name
        command = try place.command()
        guard workload.start < workload.end else {
            throw place.error("this program has no time to run")
        }
        (nodes, start, end) = (workload.senders, workload.start, workload.end)
        grace = try fields["grace"]?.seconds() ?? 2
        guard grace > 0, grace <= 60 else {
            throw try fields.require("grace").error(
                "the grace time must be above zero, and at most 60s"
            )
        }
        isServer = workload.kind == .server
        guard !isServer else {
            try fields.reject(["at", "for"], for: "a server, which runs throughout")
            if let ready = fields["ready"], (try? ready.flag()) != nil {
                throw ready.error(
                    #"a server's 'ready' is a command, such as ["redis-cli", "ping"]"#
                )
            }
            probe = try fields["ready"]?.command()
            saysReady = probe != nil
            return
        }
        if let ready = fields["ready"], case .array = ready.content {
            throw ready.error(#"expected true or false; only kind: "server" takes a command here"#)
        }
        probe = nil
        saysReady = try fields["ready"]?.flag() ?? false
        if saysReady, start > 0 {
            try fields.reject(["at"], for: "a program with 'ready', which starts before the run")
        }
    }

    /// A server that runs for as long as its host.
    init(server command: [String], probe: [String]?, on nodes: [Int]) {
        name = "server"
        self.command = command
        self.nodes = nodes
        self.probe = probe
        start = 0
        end = .greatestFiniteMagnitude
        grace = 0
        isServer = true
        saysReady = probe != nil
    }

    /// The command on one line, for people.
    var text: String { command.joined(separator: " ") }

    /// Repeats the probe until it succeeds, and logs each new complaint.
    ///
    /// A try that hangs is given up. The next one gets longer, because the probe or the machine may just be slow.
    var probeLoop: [String] {
        let script: String = """
            limit=3
            until said=$(timeout -k 1 $limit "$@" 2>&1); do
                case $? in
                126 | 127) printf '%s\\n' "$said"; exit 127 ;;
                124 | 137) said="the command did not end within $limit s"; limit=$((2 * limit)) ;;
                esac
                [ "$said" = "$last" ] || printf 'not ready: %s\\n' "$said"
                last=$said
                sleep 0.1
            done
            """
        return ["sh", "-c", script, "sh"] + (probe ?? [])
    }
}

extension JSON5 {
    /// Reads a program and its arguments.
    func command() throws(FileError) -> [String] {
        guard case .array = content, case let items = try list(limit: 256), !items.isEmpty else {
            throw error(
                "expected a program and its arguments, such as [\"python3\", \"player.py\"]"
            )
        }
        var words: [String] = []
        for item in items {
            // An argument keeps its spaces.
            let word: String =
                if case .string(let text) = item.content { text } else { try item.text() }
            guard !word.utf8.contains(0), word.utf8.count <= 65_536, !word.isEmpty || !words.isEmpty
            else {
                throw item.error(
                    "a program needs a name, and an argument has at most 64 KiB and no zero byte"
                )
            }
            words.append(word)
        }
        return words
    }
}
