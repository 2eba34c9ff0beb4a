import MeshWire
import Testing

@testable import MeshTransport

@Suite("Choosing between a peer's addresses")
struct PathRaceTests {
    private let wifi = SocketAddress(10, 0, 0, 1, port: 7000)
    private let cable = SocketAddress(10, 0, 0, 2, port: 7000)

    /// Answers the challenges for two minutes; `roundTrip` is `nil` for one that is lost.
    private func race(
        _ roundTrip: (SocketAddress, Instant) -> Duration?
    ) -> (address: SocketAddress, challenges: Int) {
        var paths = PathManager(NetworkPath(wifi), now: .zero)
        let health = PathManager.Health(unacknowledgedSince: nil, probeTimeout: 10 * .millisecond)
        paths.setAdvertised([wifi, cable], sequence: 1, now: .zero)
        var count: UInt8 = 0
        while let now = paths.deadline(health), now < .zero + .seconds(120) {
            var answers: [(path: NetworkPath, token: [UInt8], time: Instant)] = []
            for probe in paths.takeProbes(health, relays: [], now: now) {
                count += 1
                let token = paths.challenge(for: probe.path, now: now) { [count] }
                if let delay = roundTrip(probe.path.remote, now) {
                    answers.append((probe.path, token, now + delay))
                }
            }
            for (path, token, time) in answers.sorted(by: { $0.time < $1.time })
            where paths.takeChallenge(token, answeredOn: path, now: time) {
                _ = paths.validated(path, health, now: time)
            }
        }
        #expect(paths.deadline(health) == nil)
        return (paths.current.remote, Int(count))
    }

    @Test(
        "a much faster address wins, even if it begins to work only after 5 s",
        arguments: [0, 5]
    )
    func docking(delay: Int) {
        let result = race { address, now in
            guard address == cable else { return .milliseconds(3) }
            return now < .zero + .seconds(delay) ? nil : .microseconds(300)
        }
        #expect(result.address == cable)
    }

    @Test("a small gain changes nothing, and the race ends early")
    func smallGain() {
        let relative = race { address, _ in address == cable ? .milliseconds(6) : .milliseconds(10)
        }
        #expect(relative.address == wifi && relative.challenges == 8)
        let absolute = race { address, _ in
            address == cable ? .microseconds(50) : .microseconds(500)
        }
        #expect(absolute.address == wifi)
    }

    @Test("an address that loses every second challenge does not win")
    func lossy() {
        var isLost = false
        let result = race { address, _ in
            guard address == cable else { return .milliseconds(10) }
            isLost.toggle()
            return isLost ? .none : .microseconds(300)
        }
        #expect(result.address == wifi)
    }
}
