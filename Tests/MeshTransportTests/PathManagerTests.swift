import MeshWire
import Testing

@testable import MeshTransport

@Suite("Searching for a path to a silent peer")
struct PathManagerTests {
    @Test("the search slows to one round a second, and a new address is tried at once")
    func backOff() throws {
        var paths = PathManager(NetworkPath(SocketAddress(10, 0, 0, 1, port: 7000)), now: .zero)
        let health = PathManager.Health(unacknowledgedSince: .zero, probeTimeout: 10 * .millisecond)
        var rounds: [Instant] = []
        while let due = paths.deadline(health), due < .zero + .seconds(20) {
            let probes = paths.takeProbes(health, relays: [], now: due)
            try #require(!probes.isEmpty)
            rounds.append(due)
        }
        #expect(rounds.count { $0 < .zero + .seconds(1) } == 9)
        #expect(rounds.count { $0 >= .zero + .seconds(10) } == 10)

        let now = try #require(rounds.last)
        paths.learn(NetworkPath(SocketAddress(10, 0, 0, 2, port: 7000)), now: now)
        let due = paths.deadline(health)
        #expect(due == now + .milliseconds(10))
    }
}
