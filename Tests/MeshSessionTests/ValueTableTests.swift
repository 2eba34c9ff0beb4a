import MeshWire
import Testing

@testable import MeshSession

@Suite("The table of values")
struct ValueTableTests {
    @Test(
        "random changes leave what a dictionary has, however the pages are split",
        arguments: 1...4
    )
    func model(seed: Int) {
        var random = SeededGenerator(seed: UInt64(seed))
        var (table, model) = (ValueTable(), [String: StoredValue]())
        for step in 0..<3000 {
            let (key, before) = ("k\(random.next() % 300)", table)
            let value = StoredValue(content: .counter(Int64(step)), version: .zero, author: .zero)
            // The table grows, shrinks to almost nothing, and grows again.
            if random.next() % 20 < (step / 1000 == 1 ? 1 : 15) {
                table.set(key, to: value)
                #expect(before[key] == model.updateValue(value, forKey: key) && before != table)
            } else {
                table.remove(key)
                #expect(before[key] == model.removeValue(forKey: key))
            }
            #expect(table[key] == model[key] && table.count == model.count)
            guard step % 100 == 99 else { continue }
            var ordered = ValueTable()
            for (key, value) in model.sorted(by: { $0.key < $1.key }) {
                let results = (ordered.append(key, value), ordered.append(key, value))
                #expect(results == (true, false))
            }
            #expect(table.entries.map(\.key) == model.keys.sorted())
            #expect(ordered == table && ordered.hashValue == table.hashValue)
            #expect(
                table.byteCount
                    == model.reduce(0) { $0 + ValueTable.cost($1.key, $1.value.content) }
            )
        }
    }
}
