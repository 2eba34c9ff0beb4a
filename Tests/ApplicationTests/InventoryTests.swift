import Huddle
import HuddleTesting
import MeshWire
import Testing

/// A warehouse that keeps the count of each article in a value, and a display that mirrors one aisle.
@MainActor
@Suite("An inventory of 100,000 articles")
struct InventoryTests {
    private static let articleCount = 100_000

    private static func article(_ number: Int) -> String { "aisle\(number % 10)/\(number)" }

    private static func stock(_ count: UInt8, articles: Int) -> [(key: String, value: [UInt8])] {
        (0..<articles).map { (article($0), [count]) }.sorted { $0.0 < $1.0 }
    }

    @Test(
        "every confirmed sale is in the books after crashes, partitions and a join",
        arguments: 1...2
    )
    func sales(seed: UInt64) async throws {
        let stage = try await Stage(3, isDurable: true)
        var random = SeededGenerator(seed: seed)
        try await stage.run(0) {
            _ = try await $0.values.import(
                Self.stock(9, articles: Self.articleCount),
                isReplacing: false
            )
        }
        var sold: Set<String> = []
        for round in 0..<6 {
            let victim = Int(random.next() % 3)
            if round.isMultiple(of: 2) {
                await stage.members[victim].cutPower()
            } else {
                stage.simulation.network.partition(
                    [stage.members[victim]],
                    stage.members.filter { $0 !== stage.members[victim] }
                )
            }
            await stage.advance(2)
            let articles = (0..<150).map { _ in
                Self.article(Int(random.next() % UInt64(Self.articleCount)))
            }
            sold.formUnion(articles)
            try await stage.run((victim + 1) % 3) { session in
                try await withThrowingTaskGroup { group in
                    for article in articles {
                        group.addTask { try await session.values.set(article, to: [8]) }
                    }
                    try await group.waitForAll()
                }
            }
            stage.simulation.network.heal()
            if round.isMultiple(of: 2) { try await stage.restart(victim) }
            await stage.advance(5)
        }
        try await stage.cutPowerAndRestartAll()
        try await stage.add(isDurable: true)
        for index in stage.members.indices {
            let books = try await stage.run(index) { await $0.values.all }
            #expect(
                books.count == Self.articleCount
                    && Set(books.filter { $0.value.bytes == [8] }.map(\.key)) == sold
            )
        }
        let usage = try await stage.run(3) { await $0.values.usage }
        #expect(usage.keyCount == usage.keyLimit)
        await #expect(throws: ValueError.full(limit: 100_000)) {
            try await stage.run(3) { try await $0.values.set("one more", to: []) }
        }
    }

    @Test("a stocktaking on a side that loses the merge reaches every member and a slow display")
    func stocktaking() async throws {
        let stage = try await Stage(3, .available, isDurable: true)
        try await stage.run(0) {
            _ = try await $0.values.import(Self.stock(9, articles: 40_000), isReplacing: false)
        }
        let display = try await stage.run(1) { await $0.values.replay(withPrefix: "aisle7/") }
        stage.simulation.network.partition([stage.members[2]], Array(stage.members[..<2]))
        await stage.advance(2)
        try await stage.run(2) {
            _ = try await $0.values.import(
                Self.stock(5, articles: Self.articleCount),
                isReplacing: true
            )
        }
        try await stage.run(0) { try await $0.values.set(Self.article(7), to: [8]) }
        stage.simulation.network.heal()
        await stage.advance(30)
        try await stage.simulation.settle(within: .seconds(60))
        var shown: [String: [UInt8]] = [:]
        while case let changes = display.drain(), !changes.isEmpty {
            for change in changes { shown[change.key] = change.value?.bytes }
        }
        #expect(
            shown.count == Self.articleCount / 10
                && shown.filter { $0.value != [5] } == [Self.article(7): [8]]
        )
        try await stage.cutPowerAndRestartAll()
        for index in stage.members.indices {
            let aisle = try await stage.run(index) { await $0.values.all(withPrefix: "aisle7/") }
            #expect(
                Dictionary(uniqueKeysWithValues: aisle.map { ($0.key, $0.value.bytes) }) == shown
            )
            let conflicts = try await stage.run(index) { _ in try await Room.current().conflicts }
            #expect(
                conflicts.map(\.key) == [Self.article(7)]
                    && conflicts.first?.lost.map(\.content) == [.bytes([5])]
            )
        }
    }
}
