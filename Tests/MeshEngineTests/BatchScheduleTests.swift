import MeshWire
import Testing

@testable import MeshConsensus
@testable import MeshEngine

@Suite("When collected requests leave") struct BatchScheduleTests {
    private var schedule = BatchSchedule()
    private var operations = Operations()
    private let ticket = Ticket(value: 1)

    private mutating func isDue(_ count: Int, at microseconds: Int) -> Bool {
        schedule.isDue(count, beside: operations, now: .zero + .microseconds(microseconds))
    }

    /// Submits a batch of three requests.
    init() {
        operations.submitted(ticket, requests: [1, 2, 3])
        schedule.didSubmit(ticket)
    }

    @Test("they wait for the answer, and then for its callers") mutating func gathering() {
        var due = [isDue(1, at: 0), isDue(1, at: 500)]
        _ = operations.answered(ticket)
        due += [isDue(1, at: 500), isDue(3, at: 600), isDue(4, at: 700)]
        #expect(due == [false, false, false, false, true])
        #expect(schedule.deadline == nil)
    }

    @Test("callers that do not return delay one batch") mutating func fewerCallers() {
        var due = [isDue(0, at: 500)]
        _ = operations.answered(ticket)
        due.append(isDue(1, at: 600))
        #expect(schedule.deadline == .zero + .microseconds(800))
        due += [isDue(1, at: 800), isDue(1, at: 801)]
        #expect(due == [false, false, true, true])
    }

    @Test("an answer that is late does not hold them up") mutating func slowAnswer() {
        let due = [isDue(1, at: 0), isDue(2, at: 1999), isDue(2, at: 2000)]
        #expect(due == [false, false, true])
    }
}
