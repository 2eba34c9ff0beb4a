import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleLab
import MeshNet
import MeshWire

/// One `huddle watch` without a window: a process with a home of its own, driven by lines.
final class Viewer {
    let name: String
    /// Where the player can be watched from outside.
    let playerSocket: String
    private let process: ChildProcess
    private let input: Int32
    private let output: Int32
    private var typed: [UInt8] = []
    private var events: [JSON] = []
    /// What it said of itself last.
    private(set) var status = JSON.null

    /// Starts it below `folder`; with an invitation it watches with whoever gave that.
    init(
        _ name: String,
        film: String,
        below folder: String,
        fault: String,
        invitation: String? = nil
    ) throws(Failure) {
        self.name = name
        let home = "\(folder)/\(name)"
        makeDirectories("\(home)/run/huddle")
        playerSocket = "\(home)/player"
        let (childInput, writing) = try makePipe()
        let (reading, childOutput) = try makePipe()
        (input, output) = (writing, reading)
        defer {
            close(childInput)
            close(childOutput)
        }
        var arguments = [
            "watch", film, "--name", name, "--headless", "--json", "--loopback",
            "--player-socket", playerSocket,
        ]
        if !fault.isEmpty { arguments += ["--fault", fault] }
        if let invitation { arguments += ["--join", invitation] }
        process = try ProcessLaunch(
            [executable] + arguments,
            environment: DemoNode.environment(below: home),
            input: childInput,
            output: .descriptor(childOutput),
            errors: .file("\(home)/log")
        ).start()
    }

    deinit {
        close(input)
        close(output)
    }

    /// What a person would do by a key.
    func say(_ line: String) { writeAll("\(line)\n".utf8, to: input) }

    /// The first event of this kind that was not taken yet.
    func take(_ event: String, within timeout: Duration) throws(Failure) -> JSON {
        let deadline = SystemClock.now() + timeout
        while true {
            if let index = events.firstIndex(where: { $0["event"]?.text == event }) {
                return events.remove(at: index)
            }
            guard SystemClock.now() < deadline else {
                throw Failure("bench", "\(name) did not report '\(event)' within \(shown(timeout))")
            }
            try read(within: .milliseconds(50))
        }
    }

    /// Reads what it said, waiting for some of it.
    func read(within timeout: Duration) throws(Failure) {
        try Signals.check()
        guard waitReadable([output], within: timeout)[0] else { return }
        guard let bytes = readSome(output, limit: 65_536), !bytes.isEmpty else {
            throw Failure("bench", "\(name) exited; run with --keep to keep its log")
        }
        typed += bytes
        while let end = typed.firstIndex(of: UInt8(ascii: "\n")) {
            if let event = try? JSON(parsing: Array(typed[..<end])) {
                if event["event"]?.text == "status" { status = event } else { events.append(event) }
            }
            typed.removeSubrange(...end)
        }
        // Nobody asks for news of long ago.
        events.removeFirst(max(0, events.count - 100))
    }

    func signal(_ number: Int32) { process.signal(number) }

    /// Seconds of processor time so far, without its player's; 0 once it is gone.
    var processorTime: Double {
        let text = (try? String(contentsOfFile: "/proc/\(process.id)/stat", encoding: .utf8)) ?? ""
        // Behind the name, which may hold anything, the 12th and 13th word count hundredths.
        let words = text.split(separator: ")").last?.split(separator: " ") ?? []
        guard words.count > 12, let user = Double(words[11]), let system = Double(words[12]) else {
            return 0
        }
        return (user + system) / 100
    }

    /// Ends it, by force if it takes longer than a farewell.
    func end() {
        process.signal(SIGCONT)
        process.signal(SIGTERM)
        if process.wait(within: .seconds(5)) == nil { process.signal(SIGKILL) }
        process.wait()
    }
}
