import Combine
import Testing

@Suite("flatMap with a limit") final class FlatMapTests {
    private struct Broken: Error {}

    private let inner: [PassthroughSubject<Int, Broken>] = (0..<4).map { _ in PassthroughSubject() }
    private var started: [Int] = []
    private var values: [Int] = []
    private var isComplete: Bool = false
    private var subscription: AnyCancellable?

    private func subscribe(limit: Int, count: Int = 4) {
        subscription = (0..<count).publisher.setFailureType(to: Broken.self)
            .flatMap(maxPublishers: .max(limit)) { [unowned self] index in
                started.append(index)
                return inner[index % 4]
            }
            .sink(
                receiveCompletion: { [unowned self] _ in isComplete = true },
                receiveValue: { [unowned self] in values.append($0) }
            )
    }

    @Test("a value waits until a publisher finishes", arguments: 1...3) func limit(limit: Int) {
        subscribe(limit: limit)
        for index in 0..<4 {
            #expect(started == Array(0..<min(4, limit + index)) && !isComplete)
            inner[index].send(index)
            inner[index].send(completion: .finished)
        }
        #expect(values == [0, 1, 2, 3] && isComplete)
    }

    @Test("a limit of zero starts nothing") func zero() {
        subscribe(limit: 0)
        #expect(started.isEmpty)
    }

    @Test("a failure discards the waiting values") func failure() {
        subscribe(limit: 1)
        inner[1].send(completion: .failure(Broken()))
        inner[0].send(completion: .finished)
        #expect(started == [0, 1] && isComplete)
    }

    @Test("a long backlog does not overflow the stack") func backlog() {
        for subject in inner[1...] { subject.send(completion: .finished) }
        subscribe(limit: 1, count: 5000)
        inner[0].send(completion: .finished)
        #expect(started.count == 5000 && isComplete)
    }

    @Test("cancelling releases the waiting values") func cancel() {
        final class Value {}
        let outer: PassthroughSubject<Value, Never> = PassthroughSubject()
        let endless: PassthroughSubject<Int, Never> = PassthroughSubject()
        subscription = outer.flatMap(maxPublishers: .max(1)) { _ in endless }.sink { _ in }
        weak var last: Value?
        for value in [Value(), Value()] {
            last = value
            outer.send(value)
        }
        #expect(last != nil)
        subscription = nil
        #expect(last == nil)
    }
}
