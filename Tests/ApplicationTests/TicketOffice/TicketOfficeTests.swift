import Foundation
import Huddle
import HuddleTesting
import Testing

/// `HUDDLE_OFFICE_SEEDS=FIRST..LAST` selects other seeds.
private let seeds: [UInt64] = {
    let bounds = ProcessInfo.processInfo.environment["HUDDLE_OFFICE_SEEDS"]?.split(separator: "..")
        .compactMap { UInt64($0) }
    return Array((bounds?.first ?? 1)...(bounds?.last ?? 6))
}()

@MainActor
@Suite("A ticket office under random faults")
struct TicketOfficeTests {
    private func check(_ form: OfficeDay.Form, policy: PartitionPolicy, seed: UInt64) async throws {
        let machines = 3 + Int(seed % 2)
        let faults = RandomFaults(kinds: ScheduledFault.Kind.all + [.partition], count: 6)
        try await faults.check(seed: seed, nodeCount: machines, within: OfficeDay.length) {
            schedule in
            try await OfficeDay(form, policy: policy, seed: seed).run(
                machines: machines,
                under: schedule
            )
        }
    }

    @Test(
        "as a state machine, it sells no seat twice and loses no sale",
        arguments: seeds,
        [PartitionPolicy.available, .majority]
    )
    func stateMachine(seed: UInt64, policy: PartitionPolicy) async throws {
        try await check(.stateMachine, policy: policy, seed: seed)
    }

    @Test(
        "on the log and the arbiter, it sells no seat twice and loses no sale",
        arguments: seeds,
        [PartitionPolicy.available, .majority]
    )
    func arbiter(seed: UInt64, policy: PartitionPolicy) async throws {
        try await check(.arbiter, policy: policy, seed: seed)
    }
}
