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
    private func check(
        _ form: OfficeDay.Form,
        policy: PartitionPolicy,
        seed: UInt64,
        diskless: Int = 0
    ) async throws {
        let machines = 3 + Int(seed % 2)
        let faults = RandomFaults(kinds: ScheduledFault.Kind.all + [.partition], count: 6)
        try await faults.check(seed: seed, nodeCount: machines, within: OfficeDay.length) {
            schedule in
            try await OfficeDay(form, policy: policy, seed: seed, disks: machines - diskless).run(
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

    @Test(
        "a counter without a disk loses no sale either",
        arguments: seeds,
        [PartitionPolicy.available, .majority]
    )
    func withoutDisk(seed: UInt64, policy: PartitionPolicy) async throws {
        try await check(.stateMachine, policy: policy, seed: seed, diskless: 1)
    }

    @Test("a counter without a disk that restarts in a partition sells nothing that it could lose")
    func restartedWithoutDisk() async throws {
        let schedule: [ScheduledFault] = [
            .init(kind: .kill, start: .milliseconds(2960), length: .milliseconds(1387), nodes: [2]),
            .init(
                kind: .partition,
                start: .milliseconds(3850),
                length: .milliseconds(4957),
                nodes: [2]
            ),
            .init(
                kind: .powerCut,
                start: .milliseconds(8391),
                length: .milliseconds(198),
                nodes: [2]
            ),
        ]
        try await OfficeDay(.stateMachine, policy: .available, seed: 688_836_160, disks: 2).run(
            machines: 3,
            under: schedule
        )
    }

    @Test("a restarted member that meets an outdated leader does not go on without a majority")
    func outdatedLeader() async throws {
        let schedule: [ScheduledFault] = [
            .init(
                kind: .partition,
                start: .milliseconds(2145),
                length: .milliseconds(3607),
                nodes: [0]
            ),
            .init(kind: .kill, start: .milliseconds(2684), length: .milliseconds(3311), nodes: [3]),
            .init(kind: .kill, start: .milliseconds(4967), length: .milliseconds(1158), nodes: [1]),
        ]
        try await OfficeDay(.stateMachine, policy: .majority, seed: 508_686_173).run(
            machines: 4,
            under: schedule
        )
    }

    @Test("a counter that opens while the former leader is paused stays open after the merge")
    func openedDuringPause() async throws {
        let schedule: [ScheduledFault] = [
            .init(
                kind: .pause,
                start: .milliseconds(3158),
                length: .milliseconds(1164),
                nodes: [1]
            ),
            .init(
                kind: .link,
                start: .milliseconds(3641),
                length: .milliseconds(725),
                nodes: [0],
                delay: .milliseconds(500)
            ),
            .init(
                kind: .pause,
                start: .milliseconds(4328),
                length: .milliseconds(2580),
                nodes: [2]
            ),
        ]
        try await OfficeDay(.stateMachine, policy: .available, seed: 608_567_965, disks: 3).run(
            machines: 4,
            under: schedule
        )
    }

    @Test("a member that applies late entries while it asks to rejoin does not go on alone")
    func outdatedOffer() async throws {
        let schedule: [ScheduledFault] = [
            .init(
                kind: .powerCut,
                start: .milliseconds(1675),
                length: .milliseconds(597),
                nodes: [0, 1, 2]
            ),
            .init(
                kind: .partition,
                start: .milliseconds(1947),
                length: .milliseconds(367),
                nodes: [2]
            ),
            .init(kind: .kill, start: .milliseconds(5065), length: .milliseconds(1401), nodes: [2]),
            .init(
                kind: .link,
                start: .milliseconds(6336),
                length: .milliseconds(3504),
                nodes: [0],
                lossPercent: 40
            ),
            .init(
                kind: .pause,
                start: .milliseconds(8203),
                length: .milliseconds(2693),
                nodes: [2]
            ),
        ]
        try await OfficeDay(.arbiter, policy: .majority, seed: 508_685_992).run(
            machines: 3,
            under: schedule
        )
    }

    @Test("a former leader that is too far behind to lead lets another member do so")
    func compactedLog() async throws {
        let schedule: [ScheduledFault] = [
            .init(
                kind: .partition,
                start: .milliseconds(3222),
                length: .milliseconds(5832),
                nodes: [0]
            ),
            .init(kind: .pause, start: .milliseconds(3251), length: .milliseconds(151), nodes: [0]),
            .init(kind: .kill, start: .milliseconds(6191), length: .milliseconds(4837), nodes: [2]),
            .init(
                kind: .partition,
                start: .milliseconds(7359),
                length: .milliseconds(3982),
                nodes: [0]
            ),
            .init(kind: .kill, start: .milliseconds(9062), length: .milliseconds(1999), nodes: [1]),
        ]
        try await OfficeDay(.arbiter, policy: .majority, seed: 508_686_032).run(
            machines: 3,
            under: schedule
        )
    }
}
