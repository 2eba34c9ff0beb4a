import Foundation
import Testing

@testable import MeshStore

@Suite("The log beside a database") final class RedoLogTests {
    private let scratch = Scratch()
    private let base: [UInt8] = [1]
    private let records: [[UInt8]] = [[1, 2, 3], [], Array(repeating: 7, count: 40)]
    /// Where each of the records ends in the file.
    private let ends = [15, 27, 79]

    private var database: String { scratch.path + "/room.db" }
    private var file: URL { URL(filePath: database + RedoLog.suffix) }

    deinit { scratch.remove() }

    @discardableResult
    private func write() throws -> RedoLog {
        let log = RedoLog(ofDatabase: database)
        log.restart(after: base)
        for record in records { #expect(try log.append(record)) }
        return log
    }

    private func read(after base: [UInt8] = [1]) throws -> [[UInt8]] {
        try RedoLog(ofDatabase: database).read(after: base)
    }

    @Test("only the owner can read it, and a missing one is empty") func creation() throws {
        #expect(try read().isEmpty)
        try write()
        #expect(try read() == records)
        #expect(Found(file.path)?.mode == 0o600)
    }

    @Test("a torn, truncated or damaged record ends it") func damage() throws {
        try write()
        let whole = try Data(contentsOf: file).prefix(100)
        for offset in 0..<ends[2] {
            var flipped = whole
            flipped[offset] ^= 0x10
            let torn = whole.prefix(offset) + Data(repeating: 0xff, count: 100)
            for damaged in [flipped, torn, whole.prefix(offset)]
            where damaged.prefix(79) != whole.prefix(79) {
                try damaged.write(to: file)
                #expect(try read() == Array(records.prefix(ends.count { $0 <= offset })))
            }
        }
    }

    @Test("records from before a transaction never return") func leftovers() throws {
        let log = try write()
        log.restart(after: [2])
        #expect(try read(after: [2]).isEmpty)
        // The same record again, so that the next old one begins where it ends.
        #expect(try log.append(records[0]))
        #expect(try read(after: [2]) == [records[0]])
        #expect(try read().isEmpty)
    }

    @Test("it takes nothing without a base, and never grows") func capacity() throws {
        let log = RedoLog(ofDatabase: database)
        #expect(try !log.append([1]))
        log.restart(after: base)
        let largest = [UInt8](repeating: 1, count: RedoLog.recordLimit)
        for _ in 0..<7 { #expect(try log.append(largest)) }
        #expect(try !log.append(largest))
        #expect(try log.append(Array(largest.dropLast(8 * 12))))
        #expect(try !log.append([]))
        #expect(try read().count == 8)
        #expect(try Data(contentsOf: file).count == RedoLog.capacity)
    }
}
