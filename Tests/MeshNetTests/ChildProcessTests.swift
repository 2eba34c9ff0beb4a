import Foundation
import MeshNet
import Testing

@Suite("Child processes", .timeLimit(.minutes(1)))
struct ChildProcessTests {
    private static let environment: [String] = ["PATH=/usr/bin:/bin"]

    /// Runs a command, and returns its standard output.
    private static func output(of command: [String], newSession: Bool = false) throws -> String {
        let pipe: Pipe = Pipe()
        let child: ChildProcess = try ChildProcess(
            ProcessLaunch(
                command,
                environment: environment,
                output: .descriptor(pipe.fileHandleForWriting.fileDescriptor),
                newSession: newSession
            )
        )
        try pipe.fileHandleForWriting.close()
        let text: Data = try pipe.fileHandleForReading.readToEnd() ?? Data()
        #expect(child.wait().status == 0)
        return String(decoding: text, as: UTF8.self)
    }

    @Test("an exit code and a signal are told apart, and are remembered")
    func status() throws {
        let exited: ChildProcess = try ChildProcess(
            ProcessLaunch(["sh", "-c", "exit 137"], environment: [])
        )
        #expect(exited.wait().signal == nil)
        #expect(exited.reap()?.status == 137)
        let killed: ChildProcess = try ChildProcess(
            ProcessLaunch(["sleep", "60"], environment: [])
        )
        #expect(killed.wait(within: .zero) == nil)
        killed.signalGroup(SIGKILL)
        #expect(killed.wait().signal == SIGKILL)
        #expect(killed.reap()?.status == 137)
    }

    @Test("a program that cannot run is an error, not an exit status")
    func failure() {
        for (program, code) in [("no-such-program", ENOENT), ("/dev/null", EACCES)] {
            #expect(throws: SystemError(call: "execve", code: code)) {
                try ChildProcess(ProcessLaunch([program], environment: []))
            }
        }
    }

    @Test("a child leads a process group, and a session only on request", arguments: [false, true])
    func group(newSession: Bool) throws {
        let fields: [Substring] = try Self.output(
            of: ["cat", "/proc/self/stat"],
            newSession: newSession
        ).split(separator: " ")
        #expect(fields[4] == fields[0])
        #expect((fields[5] == fields[0]) == newSession)
    }

    @Test("a child inherits no other descriptors")
    func descriptors() throws {
        let inheritable: Int32 = dup(2)
        defer { close(inheritable) }
        #expect(try Self.output(of: ["sh", "-c", "ls /proc/$$/fd; true"]) == "0\n1\n2\n")
    }

    @Test("a passed descriptor is number 3, and both streams append to one file")
    func streams() throws {
        let log: URL = FileManager.default.temporaryDirectory.appending(path: "\(UUID()).log")
        try Data("old\n".utf8).write(to: log)
        defer { try? FileManager.default.removeItem(at: log) }
        let (own, other) = try UnixConnection.makePair()
        let child: ChildProcess = try ChildProcess(
            ProcessLaunch(
                ["sh", "-c", "read word <&3; echo $word; echo $NAME >&2"],
                environment: ["NAME=value"],
                output: .file(log.path),
                errors: .file(log.path),
                passing: other.descriptor
            )
        )
        #expect(own.send(line: "hello".utf8))
        withExtendedLifetime((own, other)) { #expect(child.wait().status == 0) }
        #expect(try String(contentsOf: log, encoding: .utf8) == "old\nhello\nvalue\n")
    }

    @Test("a zero byte ends a word, and begins no other")
    func zeroByte() throws {
        #expect(try Self.output(of: ["echo", "a\0b", "c"]) == "a c\n")
    }

    @Test("SIGHUP stays ignored, while SIGPIPE and SIGTERM work again")
    func ignoredSignals() async {
        await #expect(processExitsWith: .success) {
            for number in [SIGHUP, SIGPIPE, SIGTERM] { signal(number, SIG_IGN) }
            for (name, status) in [("HUP", 0), ("PIPE", 128 + SIGPIPE), ("TERM", 128 + SIGTERM)] {
                let launch: ProcessLaunch = ProcessLaunch(
                    ["sh", "-c", "kill -\(name) $$"],
                    environment: []
                )
                let child: ChildProcess = try ChildProcess(launch)
                #expect(child.wait().status == status)
            }
        }
    }

    @Test("a child can end with the thread that started it")
    func endsWithThread() async throws {
        let launch: ProcessLaunch = ProcessLaunch(
            ["sleep", "60"],
            environment: [],
            endsWithThread: true
        )
        let child: ChildProcess = try await withCheckedThrowingContinuation { continuation in
            Thread.detachNewThread {
                continuation.resume(
                    with: Result<ChildProcess, any Error> { try ChildProcess(launch) }
                )
            }
        }
        #expect(child.wait().signal == SIGTERM)
    }

    @Test("a discarded child is killed")
    func discard() throws {
        let child: ChildProcess = try ChildProcess(ProcessLaunch(["sleep", "60"], environment: []))
        child.discard()
        #expect(child.wait().signal == SIGKILL)
    }
}
