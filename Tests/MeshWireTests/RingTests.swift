import MeshWire
import Testing

@Suite("Rings and byte sinks")
struct RingTests {
    private final class Box {
        let value: Int

        init(_ value: Int) { self.value = value }
    }

    @Test("a ring behaves like an array under random operations", arguments: 1...20)
    func model(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var ring = Ring<Box>()
        var array: [Int] = []
        for step in 0..<3000 {
            let index = Int(random.next() % UInt64(array.count + 1))
            switch random.next() % (step < 2000 ? 12 : 6) {
            case 0, 1:
                #expect(ring.popFirst()?.value == (array.isEmpty ? nil : array.removeFirst()))
            case 2:
                let range = index..<min(index + 3, array.count)
                ring.removeSubrange(range)
                array.removeSubrange(range)
            case 3 where step % 50 == 0:
                ring.removeAll { $0.value % 7 == 0 }
                array.removeAll { $0 % 7 == 0 }
            case 4:
                ring.insert(Box(step), at: index)
                array.insert(step, at: index)
            default:
                ring.append(Box(step))
                array.append(step)
            }
            if step % 100 == 99 { #expect(ring.elements.map(\.value) == array) }
        }
    }

    @Test("a ring releases what it holds")
    func release() {
        weak var last: Box?
        do {
            var ring = Ring<Box>()
            for value in 0..<2000 { ring.append(Box(value)) }
            while ring.count > 1 { ring.dropFirst() }
            last = ring[0]
            #expect(last?.value == 1999)
        }
        #expect(last == nil)
    }

    @Test(
        "every sink writes the same varint",
        arguments: [0, 63, 64, 16383, 16384, 1 << 30 - 1, 1 << 30, 1 << 62 - 1]
    )
    func varint(value: UInt64) throws {
        var array: [UInt8] = []
        var cursor = ByteCursor()
        cursor.reset(capacity: VariableInteger.byteCount(value))
        array.append(variable: value)
        cursor.append(variable: value)
        let written = cursor.withBytes { $0.copied }
        #expect(written == array)
        var reader = ByteReader(array.raw)
        let read = try reader.readVariable()
        #expect(read == value)
    }
}
