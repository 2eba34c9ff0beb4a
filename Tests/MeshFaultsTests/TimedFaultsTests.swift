import MeshFaults
import MeshWire
import Testing

@Suite("Outages and policers") struct TimedFaultsTests {
    @Test(
        "outages have the requested share of time and mean length",
        arguments: [(5, 100), (20, 200), (90, 100)]
    )
    func outageStatistics(length: Int, interval: Int) throws {
        var link = try LinkFaultsTests.link("outage \(length)ms every \(interval)ms")
        let down: [Bool] = LinkFaultsTests.run(&link, 1000 * interval).map(\.isEmpty)
        let starts: Int = zip(down, down.dropFirst()).count { !$0 && $1 }
        #expect((900...1001).contains(starts))
        #expect(abs(Double(link.counters.cut) / Double(1000 * length) - 1) < 0.06)
    }

    @Test("outages depend on the time and the seed, not on the traffic")
    func outagesIgnoreTraffic() throws {
        func drops(step: Int, seed: UInt64) throws -> [Int] {
            var link = try LinkFaultsTests.link("outage 20ms every 100ms", seed: seed)
            return stride(from: 0, to: 5000, by: step).filter {
                link.submit(byteCount: 100, now: .zero + .milliseconds($0)).isEmpty
            }
        }
        let sparse: [Int] = try drops(step: 10, seed: 1)
        #expect(!sparse.isEmpty)
        #expect(try drops(step: 1, seed: 1).filter { $0.isMultiple(of: 10) } == sparse)
        #expect(try drops(step: 10, seed: 2) != sparse)
    }

    @Test("a policer passes its burst and then its rate, without delay")
    func policer() throws {
        var link = try LinkFaultsTests.link("police 250kB/s burst 30kB")
        // With headers, the datagrams offer 1,000 bytes per millisecond.
        let results: [[Delivery]] = LinkFaultsTests.run(&link, 1001, byteCount: 972)
        #expect(results.firstIndex(where: \.isEmpty) == 39)
        #expect(link.counters.delivered == 280)
        #expect(link.counters.overflowed == 721)
        #expect(link.counters.delay == .zero)
    }
}
