import MeshNet
import Synchronization
import Testing

@testable import Huddle

@Suite("Mailbox — 70-style.md §10")
struct MailboxTests {
    /// Takes elements until the sequence ends.
    static func collect(_ sequence: MailboxSequence<Int>) async -> [Int] {
        var result: [Int] = []
        for await element in sequence { result.append(element) }
        return result
    }

    @Test("elements come in order, then the end")
    func order() async {
        let mailbox = Mailbox<Int>(.newest(100))
        let sequence = mailbox.makeSequence()
        Array(0..<60).forEach(mailbox.send)
        mailbox.send(60)
        mailbox.finish()
        #expect(await Self.collect(sequence) == Array(0...60))
        #expect(await Self.collect(sequence) == [])
        mailbox.send(1)
        #expect(await Self.collect(sequence) == [])
    }

    @Test("newest(n) keeps the last n")
    func newest() async {
        let mailbox = Mailbox<Int>(.newest(3))
        let sequence = mailbox.makeSequence()
        [1, 2].forEach(mailbox.send)
        [3, 4, 5].forEach(mailbox.send)
        mailbox.finish()
        #expect(await Self.collect(sequence) == [3, 4, 5])
        #expect(sequence.skippedCount == 2)
    }

    @Test("a reader is warned once that it has missed elements, but not that it has missed states")
    func warning() async {
        let result = await #expect(processExitsWith: .success, observing: [\.standardErrorContent])
        {
            for capacity in [1, 3] {
                let mailbox = Mailbox<Int>(.newest(capacity))
                let sequence = mailbox.makeSequence()
                for _ in 0..<2 {
                    Array(0..<5).forEach(mailbox.send)
                    _ = sequence.drain()
                }
            }
        }
        let lines = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self).split(
            separator: "\n"
        )
        #expect(lines.count { $0.contains("more than 3 elements behind, and has missed 2") } == 1)
        #expect(lines.count { $0.contains("elements behind") } == 1)
    }

    @Test("drained is what was taken and asked beyond, and the producer is told once")
    func drained() async {
        let told = Mutex(0)
        let mailbox = Mailbox<Int>(.newest(100))
        let isDrained = { mailbox.isDrained { told.withLock { $0 += 1 } } }
        #expect(isDrained())
        [1, 2].forEach(mailbox.send)
        var iterator = mailbox.makeSequence().makeAsyncIterator()
        #expect(await iterator.next() == 1)
        #expect(await iterator.next() == 2)
        // The consumer may still be at work on the second.
        #expect(!isDrained())
        #expect(told.withLock { $0 } == 0)
        mailbox.finish()
        #expect(await iterator.next() == nil)
        #expect(isDrained())
        #expect(told.withLock { $0 } == 1)
    }

    @Test("a waiting consumer is woken by an element and by the end")
    func wake() async {
        let mailbox = Mailbox<Int>(.newest(10))
        let sequence = mailbox.makeSequence()
        let task = Task { await Self.collect(sequence) }
        for number in 0..<5 {
            mailbox.send(number)
            await Task.yield()
        }
        mailbox.finish()
        #expect(await task.value == Array(0..<5))
    }

    @Test("cancellation ends the wait and loses nothing", .timeLimit(.minutes(1)))
    func cancellation() async {
        let mailbox = Mailbox<Int>(.newest(1000))
        let sequence = mailbox.makeSequence()
        var received: [Int] = []
        for round in 0..<100 {
            let task = Task {
                var taken: [Int] = []
                for await element in sequence { taken.append(element) }
                return taken
            }
            if round.isMultiple(of: 2) { await Task.yield() }
            mailbox.send(round)
            if round.isMultiple(of: 3) { await Task.yield() }
            task.cancel()
            received += await task.value
        }
        mailbox.finish()
        received += await Self.collect(sequence)
        #expect(received == Array(0..<100))
    }

    @Test("a loop left by break leaves the rest to the next one")
    func resume() async {
        let mailbox = Mailbox<Int>(.newest(100))
        let sequence = mailbox.makeSequence()
        Array(0..<10).forEach(mailbox.send)
        for await element in sequence where element == 3 { break }
        mailbox.send(10)
        mailbox.finish()
        #expect(await Self.collect(sequence) == Array(4...10))
    }

    @Test("each element goes to exactly one of several consumers")
    func severalConsumers() async {
        let mailbox = Mailbox<Int>(.newest(1000))
        let sequence = mailbox.makeSequence()
        let all = await withTaskGroup(of: [Int].self) { group in
            for _ in 0..<4 { group.addTask { await Self.collect(sequence) } }
            group.addTask {
                for number in 0..<1000 { mailbox.send(number) }
                mailbox.finish()
                return []
            }
            return await group.reduce(into: []) { $0 += $1 }
        }
        #expect(all.sorted() == Array(0..<1000))
    }

    @Test("when the consumer lets go, the producer is told and elements are thrown away")
    func abandoned() async {
        let mailbox = Mailbox<Int>(.newest(10))
        do {
            let sequence = mailbox.makeSequence()
            [1, 2, 3].forEach(mailbox.send)
            var iterator = sequence.makeAsyncIterator()
            #expect(await iterator.next() == 1)
            #expect(!mailbox.isAbandoned)
        }
        #expect(mailbox.isAbandoned)
        mailbox.send(4)
        mailbox.finish()
        #expect(await Self.collect(mailbox.makeSequence()) == [])
    }

    @Test("the wait does not leave the caller's actor")
    func isolation() async throws {
        actor Consumer {
            nonisolated let loop: EventLoop
            init(_ loop: EventLoop) { self.loop = loop }
            nonisolated var unownedExecutor: UnownedSerialExecutor {
                loop.asUnownedSerialExecutor()
            }
            func take(_ sequence: MailboxSequence<Int>) async -> Bool {
                for await _ in sequence {
                    guard loop.isCurrent else { return false }
                }
                return loop.isCurrent
            }
        }
        let consumer = Consumer(try EventLoop())
        let mailbox = Mailbox<Int>(.newest(8))
        let sequence = mailbox.makeSequence()
        let task = Task { await consumer.take(sequence) }
        for number in 0..<20 {
            mailbox.send(number)
            await Task.yield()
        }
        mailbox.finish()
        #expect(await task.value)
    }
}
