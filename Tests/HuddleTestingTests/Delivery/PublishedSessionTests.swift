import GroupActivities
import Huddle
import HuddleTesting
import Testing

@MainActor
@Suite("What a group session publishes")
struct PublishedSessionTests {
    /// Assigns the numbers as activity titles, `pause` milliseconds apart.
    private func assign(_ numbers: ClosedRange<Int>, by client: DeliveryClient, pause: Int) async {
        for number in numbers {
            client.group?.activity.title = "\(number)"
            await client.sleep(milliseconds: pause)
        }
    }

    @Test("activity never returns to an older value", arguments: [0, 30, 170])
    func activityOrder(pause: Int) async throws {
        let room: DeliveryFixture = try await .init(.messenger)
        room.simulation.network.set(delay: .milliseconds(80))
        var histories: [[Int]] = [[], []]
        let subscriptions: [AnyCancellable?] = [room.sender, room.recipient].enumerated().map {
            index,
            client in
            client.group?.$activity.sink { histories[index].append(Int($0.title) ?? 0) }
        }
        try await room.sender.start { await assign(1...12, by: $0, pause: pause) }
        await room.advance(4)
        for subscription in subscriptions { subscription?.cancel() }
        for history in histories {
            #expect(history == history.sorted())
            #expect(history.last == 12)
        }
    }

    @Test("concurrent setters converge on one of their last values", arguments: [0, 20, 50])
    func concurrentSetters(pause: Int) async throws {
        let room: DeliveryFixture = try await .init(.messenger)
        room.simulation.network.set(loss: 0.05, delay: .milliseconds(40))
        try await room.sender.start { await assign(1...9, by: $0, pause: 20) }
        try await room.recipient.start { await assign(11...19, by: $0, pause: pause) }
        await room.advance(4)
        let titles: Set<String?> = Set(
            [room.leader, room.sender, room.recipient].map { $0.group?.activity.title }
        )
        #expect(titles == ["9"] || titles == ["19"])
    }

    @Test("the last activity set before leaving reaches the others")
    func setThenLeave() async throws {
        let room: DeliveryFixture = try await .init(.messenger)
        try await room.sender.start {
            await assign(1...3, by: $0, pause: 0)
            try await $0.leave()
        }
        await room.advance(1)
        #expect(room.recipient.group?.activity.title == "3")
        #expect(room.recipient.group?.activeParticipants.count == 1)
    }

    @Test("an activity that the room rejects is rolled back")
    func rejectedActivity() async throws {
        let room: DeliveryFixture = try await .init(.messenger)
        // This fits the 64 KiB limit alone, but not together with the metadata.
        try await room.sender.start {
            $0.group?.activity.title = String(repeating: "x", count: 65_520)
        }
        await room.advance(1)
        let length: Int? = room.sender.group?.activity.title.count
        #expect(length == Canvas().title.count)
    }

    @Test(
        "a running session is offered again after re-entering the room",
        arguments: [false, true]
    )
    func reentry(leavesSessionFirst: Bool) async throws {
        let room: DeliveryFixture = try await .init(.messenger)
        let host: SimulatedParticipant = room.sender.host
        if leavesSessionFirst {
            try await room.sender.start { try await $0.leave() }
            await room.advance(1)
            try await host.run { await host.conversation.use(host.node) }
            await #expect(throws: SimulationError.self) { try await host.offeredSession() }
        }
        try await host.run {
            try await host.node.room?.leave()
            let link: String = try await #require(await room.leader.host.node.room).invite().link
            _ = try await host.node.join(Invitation(link))
        }
        let offered: GroupSession<Canvas> = try await host.offeredSession()
        try await host.run { offered.join() }
        await room.advance(2)
        #expect(offered.id == room.recipient.group?.id)
        #expect(offered.state == .joined)
        #expect(offered.activeParticipants.count == 2)
    }

    @Test("isPresent follows a peer through a partition and a crash")
    func presence() async throws {
        let room: DeliveryFixture = try await .init(.messenger)
        func isPresent() -> Bool? {
            room.recipient.group?.activeParticipants.first { $0.name == "sender" }?.isPresent
        }
        room.simulation.network.partition([room.sender.host])
        await room.advance(5)
        #expect(isPresent() == false)
        room.simulation.network.heal()
        await room.advance(5)
        #expect(isPresent() == true)
        await room.sender.host.kill()
        await room.advance(5)
        #expect(isPresent() == false)
    }
}
