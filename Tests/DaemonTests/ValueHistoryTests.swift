import DaemonSimulator
import Testing

@Suite("The checker of the applications' history")
struct ValueHistoryTests {
    private var history = ValueHistory()

    @discardableResult
    private mutating func write(after previous: UInt64, _ outcome: ValueHistory.Outcome) -> UInt64 {
        let write = history.beginWrite("k", after: previous, isConditional: true)
        history.finish(write, outcome)
        return write.value
    }

    private mutating func read(_ value: UInt64) {
        let start = history.beginRead()
        history.finishRead(prefix: "", begunAt: start, values: value == 0 ? [:] : ["k": value])
    }

    private mutating func brokenRule() -> ValueHistory.Rule? {
        history.checkLinearizability()
        return history.violation?.rule
    }

    @Test("a write with an unknown outcome may take effect late, or never")
    mutating func unknownOutcome() {
        write(after: 0, .unknown)
        let late = write(after: 0, .unknown)
        read(0)
        write(after: 0, .conflict)
        read(late)
        let rule = brokenRule()
        #expect(rule == nil)
    }

    @Test("a seat that is sold twice is found")
    mutating func soldTwice() {
        for _ in 0..<2 { write(after: 0, .acknowledged) }
        let rule = brokenRule()
        #expect(rule == .once)
    }

    @Test("an acknowledged write that is missing from a list is found")
    mutating func lostWrite() {
        write(after: 0, .acknowledged)
        read(0)
        let rule = brokenRule()
        #expect(rule == .durability)
    }

    @Test("a refused write that takes effect is found")
    mutating func refusedWrite() {
        read(write(after: 0, .refused))
        let rule = brokenRule()
        #expect(rule == .refusal)
    }

    @Test("a value that is read and then vanishes is found")
    mutating func staleRead() {
        read(write(after: 0, .unknown))
        read(0)
        let rule = brokenRule()
        #expect(rule == .linearizability)
    }
}
