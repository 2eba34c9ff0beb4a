import MeshWire
import Testing

@testable import MeshSimulator

@Suite("The checker of hung writes")
struct HangDetectionTests {
    private let running = HangDetection.Status(isHalted: false, pauses: 0)

    /// Returns whether the checker accepts each status, at so many seconds after a write began.
    private func verdicts(_ steps: [(Int, HangDetection.Status?)]) -> [Bool] {
        var checker = HangDetection()
        checker.noteStart(ofWrite: 1, running, now: .zero)
        let life = Life(node: 0, incarnation: 1)
        return steps.map { (try? checker.check(life, $1, now: .zero + .seconds($0))) != nil }
    }

    @Test("a process must be halted once a write has taken over five seconds")
    func late() {
        let halted = HangDetection.Status(isHalted: true, pauses: 0)
        #expect(verdicts([(5, running), (6, halted), (6, running)]) == [true, true, false])
    }

    @Test("the wait begins again after a pause, and ends when the process leaves its room")
    func excuses() {
        let paused = HangDetection.Status(isHalted: false, pauses: 1)
        #expect(verdicts([(6, paused), (11, paused), (12, paused)]) == [true, true, false])
        #expect(verdicts([(1, nil), (9, running)]) == [true, true])
    }
}
