import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import Testing

/// Each test has a process of its own, because a supervisor reaps every child.
@Suite("The supervisor of a command's processes", .sideBySide, .timeLimit(.minutes(1)))
struct SupervisorTests {
    /// Starts a script, and returns once it has printed something.
    private static func start(_ script: String) throws -> Supervisor {
        let pipe: (reading: Int32, writing: Int32) = try makePipe()
        let launch: ProcessLaunch = ProcessLaunch(
            ["sh", "-c", script],
            environment: wholeEnvironment(),
            output: .descriptor(pipe.writing)
        )
        let supervisor: Supervisor = try Supervisor(launch) { Failure("system", "\($0)") }
        close(pipe.writing)
        try #require(readSome(pipe.reading)?.isEmpty == false)
        return supervisor
    }

    /// Waits until no process is left, and returns the statuses in ascending order.
    private static func statuses(of supervisor: inout Supervisor) -> [Int32] {
        var statuses: [Int32] = []
        while true {
            while let child = supervisor.nextExit() { statuses.append(child.status) }
            guard supervisor.hasProcesses else { return statuses.sorted() }
            _ = waitReadable([supervisor.descriptor], within: .seconds(30))
        }
    }

    @Test("SIGTERM reaches a paused orphan in another session")
    func terminate() async {
        await #expect(processExitsWith: .success) {
            var supervisor: Supervisor = try SupervisorTests.start(
                "(setsid sleep 60 &); echo; exec sleep 60"
            )
            supervisor.pause()
            supervisor.terminate()
            #expect(SupervisorTests.statuses(of: &supervisor) == [143, 143])
            #expect(!supervisor.hasKilled)
        }
    }

    @Test("processes that ignore SIGTERM are killed at the earliest time that was set")
    func kill() async {
        await #expect(processExitsWith: .success) {
            var supervisor: Supervisor = try SupervisorTests.start(
                "trap '' TERM; (setsid sleep 60 &); echo; exec sleep 60"
            )
            supervisor.terminate()
            supervisor.kill(after: .seconds(600))
            let early: ChildExit? = supervisor.nextExit()
            #expect(early == nil && !supervisor.hasKilled)
            supervisor.kill(after: .zero)
            supervisor.kill(after: .seconds(600))
            #expect(SupervisorTests.statuses(of: &supervisor) == [137, 137])
        }
    }

    @Test("a group that has received a signal gets no second one, unless it ignores the first")
    func sparesGroup() async {
        await #expect(processExitsWith: .success) {
            for (trap, status) in [("", Int32(137)), ("trap '' USR1;", 143)] {
                var supervisor: Supervisor = try SupervisorTests.start(
                    "\(trap) echo; exec sleep 60"
                )
                supervisor.terminate(received: (SIGUSR1, supervisor.commandID))
                if trap.isEmpty { supervisor.kill(after: .zero) }
                #expect(SupervisorTests.statuses(of: &supervisor) == [status])
            }
        }
    }
}
