import MeshConsensus
import MeshWire
import Testing

@testable import MeshSession

@Suite("The table of values")
struct ValueTableTests {
    private func paging(_ pageBytes: Int) -> Paging {
        var limits = RetentionLimits.standard
        limits.pageBytes = pageBytes
        return Paging(limits, digest: Bench.digest)
    }

    private func value(_ index: Int, bytes: Int = 8) -> StoredValue {
        let position = Position(epoch: Epoch(counter: 1, proposer: 1), index: UInt64(index + 1))
        let content = ValueContent.bytes(
            Array(repeating: UInt8(truncatingIfNeeded: index), count: bytes)
        )
        return StoredValue(content: content, version: position, author: .zero)
    }

    @Test(
        "random changes leave what a dictionary has, however the pages are split",
        arguments: [1, 130, 600, 4096]
    )
    func model(pageBytes: Int) {
        var random = SeededGenerator(seed: UInt64(pageBytes))
        var table = ValueTable()
        var model: [String: StoredValue] = [:]
        var earlier = (table: table, model: model)
        for step in 0..<1500 {
            let updates: [ValueTable.Update] = (0..<1 + random.next() % 4).map { _ in
                var next = value(step, bytes: Int(random.next() % 90))
                next.isEphemeral = random.next() % 10 == 0
                // The table grows, shrinks to almost nothing, and grows again.
                return (
                    "k\(random.next() % 400)",
                    random.next() % 20 < (step / 500 == 1 ? 1 : 15) ? next : nil
                )
            }
            table.apply(updates, paging(pageBytes))
            for (key, value) in updates { model[key] = value }
            #expect(
                updates.allSatisfy { table[$0.key] == model[$0.key] } && table.count == model.count
            )
            guard step % 25 == 0 else { continue }
            let keys = model.keys.sorted()
            let prefix = "k\(random.next() % 40)"
            #expect(table.entries.map(\.key) == keys)
            #expect(
                table.byteCount
                    == model.reduce(0) { $0 + ValueTable.cost($1.key, $1.value.content) }
            )
            #expect(
                table.ephemeralEntries.map(\.key) == keys.filter { model[$0]?.isEphemeral == true }
            )
            #expect(
                table.slices(withPrefix: prefix, limit: 7).flatMap(\.entries).map(\.key)
                    == Array(keys.filter { $0.hasPrefix(prefix) }.prefix(7))
            )
            let changed = Set(keys + earlier.model.keys).filter { model[$0] != earlier.model[$0] }
                .sorted()
            for start in ["", prefix] {
                let difference = Array(
                    ValueDifference(from: earlier.table, to: table, prefix: start)
                )
                #expect(difference.map(\.key) == changed.filter { $0.hasPrefix(start) })
                #expect(
                    difference.allSatisfy {
                        $0.old == earlier.model[$0.key] && $0.new == model[$0.key]
                    }
                )
            }
            #expect(ValueTable(table.entries, paging(300)) == table)
            #expect((table == earlier.table) == changed.isEmpty)
            earlier = (table, model)
        }
    }

    @Test("a write replaces one page of 100,000 keys, and deletions leave no crumbs")
    func pages() {
        let keys = (100_000..<200_000).map { "k\($0)" }
        var table = ValueTable(keys.map { .init(key: $0, value: value(0)) }, paging(4096))
        let before = Set(table.pages.map(\.digest))
        table.apply([(keys[54_321], value(1))], paging(4096))
        #expect(table.pages.count { !before.contains($0.digest) } == 1)
        table.apply(keys.filter { !$0.hasSuffix("00") }.map { ($0, nil) }, paging(4096))
        #expect(table.count == 1000 && table.pages.count <= 2 * table.byteCount / 3072 + 1)
    }

    @Test(
        "a commit gives pending values their version without a new page, and a later write keeps it"
    )
    func stamps() {
        var pending = value(0)
        pending.version = .zero
        var table = ValueTable((10..<99).map { .init(key: "k\($0)", value: pending) }, paging(300))
        let before = table.pages.map(\.digest)
        table.commit(at: value(5).version, paging(300))
        #expect(table.pages.map(\.digest) == before)
        table.apply([("k50", pending)], paging(300))
        table.commit(at: value(6).version, paging(300))
        #expect(table.entries.filter { $0.value.version != value(5).version }.map(\.key) == ["k50"])
        #expect(table["k50"]?.version == value(6).version)
    }

    @Test("a damaged page is refused, or else read as it is")
    func damage() throws {
        let table = ValueTable((1...3).map { .init(key: "k\($0)", value: value($0)) }, paging(4096))
        let bytes = try #require(table.pages.first).bytes
        #expect(throws: WireError.self) { try ValuePage(decoding: [], digest: Bench.digest) }
        #expect(throws: WireError.self) {
            try ValuePage(decoding: bytes + bytes, digest: Bench.digest)
        }
        for index in bytes.indices {
            for mask: UInt8 in [1, 0x40, 0xff] {
                var damaged = bytes
                damaged[index] ^= mask
                guard let page = try? ValuePage(decoding: damaged, digest: Bench.digest) else {
                    continue
                }
                #expect(
                    page.bytes == damaged
                        && StampedPage(page: page).records.map(\.entry).count == page.count
                )
            }
        }
    }
}
