import MeshWire
import Synchronization
import Testing

@testable import MeshNet

@Suite("Borrowing a sleeping loop")
struct LoopOwnershipTests {
    private let start: Instant = .zero + .seconds(1)

    @Test("only a sleeping loop is lent, and not for requests in quick succession")
    func lending() {
        var ownership = LoopOwnership()
        var answers = [ownership.borrow(now: start)]
        ownership.sleep()
        answers.append(ownership.borrow(now: start + LoopOwnership.spacing / 2))
        answers.append(ownership.borrow(now: start + .seconds(1)))
        answers.append(ownership.borrow(now: start + .seconds(2)))
        answers.append(ownership.giveBack(now: start + .seconds(2)))
        #expect(answers == [false, false, true, false, true])
    }

    @Test("a loop that wakes during a loan waits, and needs no signal afterwards")
    func reclaiming() {
        var ownership = LoopOwnership()
        ownership.sleep()
        _ = ownership.borrow(now: start)
        let answers = [
            ownership.requestTurn(), ownership.beginTurn(), ownership.giveBack(now: start),
            ownership.beginTurn(),
        ]
        #expect(answers == [false, false, false, true])
    }

    @Test("handlers never overlap, no request is lost, and a borrower's timer fires")
    func exclusion() async throws {
        final class Counters: Sendable {
            let inside = Atomic(0)
            let overlaps = Atomic(0)
            let requested = Atomic(0)
            let served = Atomic(0)
            let borrowed = Atomic(0)

            func serve() {
                if inside.add(1, ordering: .sequentiallyConsistent).newValue > 1 {
                    overlaps.add(1, ordering: .relaxed)
                }
                served.store(requested.load(ordering: .acquiring), ordering: .releasing)
                inside.subtract(1, ordering: .sequentiallyConsistent)
            }
        }
        let (loop, counters, fired) = (try EventLoop(), Counters(), Signal())
        let timer = loop.makeTimer { fired.raise() }
        _ = loop.addTurnHandler { counters.serve() }
        loop.setExpressHandler { [unowned loop] in
            counters.serve()
            if counters.borrowed.add(1, ordering: .relaxed).newValue == 200 {
                loop.arm(timer, at: loop.turnInstant + .milliseconds(1))
            }
        }
        await withTaskGroup { group in
            for _ in 0..<3 {
                group.addTask {
                    while counters.borrowed.load(ordering: .relaxed) < 200 {
                        let mine = counters.requested.add(1, ordering: .releasing).newValue
                        loop.expedite()
                        while counters.served.load(ordering: .acquiring) < mine {
                            await Task.yield()
                        }
                        try? await Task.sleep(for: .microseconds(50))
                    }
                }
            }
        }
        #expect(fired.wait())
        #expect(counters.overlaps.load(ordering: .relaxed) == 0)
        loop.stop()
    }
}
