import Huddle
import HuddleClient
import HuddleTesting
import Testing

@testable import DaemonSimulator

@Suite("Locks of a daemon's clients")
struct DaemonLockTests {
    @Test(
        "a lock passes on at once if its client hangs up, and later if the daemon does",
        arguments: [true, false]
    )
    func handover(isClientGone: Bool) async throws {
        try await Cluster.room(of: 3) { cluster in
            let holder = try cluster.program(on: 2)
            try await cluster.ask(holder, "lock.acquire", ["name": "x"])
            let start = cluster.ledger.now
            if isClientGone {
                holder.close()
            } else {
                await cluster.machines[2].stop(.shutdown)
            }
            try await cluster.ask(cluster.program(on: 0), "lock.acquire", ["name": "x"])
            let wait = cluster.ledger.now - start
            #expect(isClientGone ? wait < .milliseconds(500) : wait > .seconds(2))
        }
    }
}
