import MeshFaults
import MeshPlayback
import MeshWire
import Testing

/// The clock that a room shares, over ways of all kinds, in virtual time.
@Suite("The shared clock — 50 B2") struct SharedClockTests {
    static let leader = process(1)
    static let other = process(2)

    static func process(_ byte: UInt8) -> ProcessID {
        ProcessID(
            nodeID: NodeID(Array(repeating: byte, count: 32))!,
            incarnation: 1,
            tag: UInt64(byte)
        )
    }

    /// A leader and a follower whose own clocks differ, and a way between them.
    struct Pair {
        /// Where the follower's clock stands when true time is zero, and how much faster it runs, in parts of a
        /// thousand million.
        var skew: (ahead: Duration, drift: Int64) = (.seconds(1000), 50_000)
        /// How long a datagram takes, there and back; `nil` if it is lost.
        var way: (inout SeededGenerator) -> (there: Duration, back: Duration)? = { _ in
            (.milliseconds(1), .milliseconds(1))
        }
        var reference = SharedClock(generator: SeededGenerator(seed: 1))
        var clock: SharedClock
        var generator: SeededGenerator
        var now = Instant(nanoseconds: 5_000_000_000)
        private var answers: Schedule<ClockMessage> = Schedule()

        init(seed: UInt64 = 7) {
            generator = SeededGenerator(seed: seed)
            clock = SharedClock(generator: SeededGenerator(seed: seed))
            reference.follow(.own, now: now)
            reference.want(true, now: now)
            clock.want(true, now: local)
            clock.follow(.peer(SharedClockTests.leader), now: local)
        }

        /// The follower's own clock at a true instant.
        func local(_ instant: Instant) -> Instant {
            let (high, low) = instant.nanoseconds.multipliedFullWidth(by: skew.drift)
            let drift = Int64(1_000_000_000).dividingFullWidth((high, low)).quotient
            return instant + skew.ahead + .nanoseconds(drift)
        }

        var local: Instant { local(now) }

        /// How far the follower's idea is from the leader's clock.
        var error: Duration? {
            guard let own = clock.map, let true_ = reference.map else { return nil }
            let error = own.session(at: local) - true_.session(at: now)
            return max(error, .zero - error)
        }

        /// Lets time pass in steps of a millisecond and calls `body` after each.
        mutating func run(
            for duration: Duration,
            _ body: (inout Pair) -> Void = { _ in }
        ) {
            let end = now + duration
            while now < end {
                now += .milliseconds(1)
                while let (time, message) = answers.pop(until: now) {
                    _ = clock.receive(message, from: SharedClockTests.leader, now: local(time))
                }
                if let ping = clock.poll(now: local), let way = way(&generator) {
                    let arrival = now + way.there
                    let pong = reference.receive(ping, from: SharedClockTests.other, now: arrival)
                    if let pong { answers.plan(pong, at: arrival + way.back) }
                }
                body(&self)
            }
        }
    }

    @Test(
        "on a cable it is known after a fifth of a second, and right to a hundredth of a millisecond"
    )
    func cable() throws {
        var pair = Pair()
        pair.run(for: .milliseconds(250))
        #expect(try #require(pair.error) < .microseconds(50))
        pair.run(for: .seconds(60))
        var worst = Duration.zero
        pair.run(for: .seconds(60)) { worst = max(worst, $0.error ?? .seconds(1)) }
        #expect(worst < .microseconds(20))
    }

    @Test("jitter, loss and a slow way back cost no more than half of what the ways differ by")
    func wireless() {
        var errors: [Duration] = []
        for seed in UInt64(1)...10 {
            var pair = Pair(seed: seed)
            pair.way = { generator in
                guard generator.unit() > 0.05 else { return nil }
                func way(_ least: Double) -> Duration {
                    // Long tails, as of a radio that saves power.
                    let wait = generator.unit()
                    return .microseconds(Int64((least + 8 * wait * wait * wait * wait) * 1000))
                }
                return (way(2), way(3))
            }
            pair.run(for: .seconds(20))
            pair.run(for: .seconds(40)) { pair in
                errors.append(pair.error ?? .seconds(1))
                let known = pair.clock.map?.uncertainty ?? .zero
                #expect(errors.last! <= known, "it says itself how wrong it may be")
            }
        }
        errors.sort()
        #expect(errors[errors.count * 95 / 100] < .microseconds(1200))
    }

    @Test("a new way moves it slowly, and it never goes backwards") func slew() {
        var pair = Pair()
        pair.run(for: .seconds(20))
        pair.way = { _ in (.milliseconds(21), .milliseconds(1)) }
        var last = pair.clock.map!.session(at: pair.local)
        let generation = pair.clock.map?.generation
        pair.run(for: .seconds(60)) { pair in
            let shown = pair.clock.map!.session(at: pair.local)
            #expect(shown > last)
            // Its own drift, the line's slope and what is made good.
            #expect(shown - last < .microseconds(1001))
            last = shown
        }
        #expect(pair.clock.map?.generation == generation)
        // Nobody can tell a slow way there from a clock that is behind; more than that it is not off.
        #expect(pair.error! < .microseconds(10_100))
    }

    @Test("who takes the lead goes on from where it was, without a step, at its own speed")
    func lead() {
        var pair = Pair()
        pair.run(for: .seconds(20))
        // The way became another, so there is a difference to make good, at five times what clocks differ by.
        pair.way = { _ in (.milliseconds(21), .milliseconds(1)) }
        pair.run(for: .seconds(20))
        let before = pair.clock.map!.session(at: pair.local)
        #expect(abs(pair.clock.map!.slope) > 200_000)
        pair.clock.follow(.own, now: pair.local)
        #expect(pair.clock.map?.session(at: pair.local) == before)
        #expect(pair.clock.poll(now: pair.local) == nil)
        let after = pair.clock.map!.session(at: pair.local + .seconds(1000))
        #expect(after - before == .seconds(1000))
    }

    @Test("a leader who answers late is asked as quickly as one who answers at once")
    func lateWay() {
        var pair = Pair()
        let way = pair.way
        pair.way = { _ in nil }
        pair.run(for: .seconds(2))
        pair.way = way
        // Until the next question half a second may pass.
        pair.run(for: .milliseconds(800))
        #expect(pair.clock.map != nil)
    }

    @Test("behind a merge nobody acts by the clock of before, unless it is the same")
    func merge() throws {
        for isSame in [true, false] {
            var pair = Pair()
            pair.run(for: .seconds(20))
            // Both went on by themselves for a while; what one of them had begun alone has a clock of its own.
            pair.clock.follow(.own, now: pair.local)
            if !isSame {
                pair.clock.follow(.none, now: pair.local)
                pair.clock.follow(.own, now: pair.local)
            }
            pair.run(for: .seconds(5))
            let error = try #require(pair.error)
            #expect(isSame ? error < .milliseconds(1) : error > .seconds(900))
            pair.clock.follow(.peer(Self.leader), now: pair.local)
            #expect(pair.clock.map == nil)
            var waited = Duration.zero
            pair.run(for: .seconds(1)) { pair in
                guard let error = pair.error else { return waited += .milliseconds(1) }
                #expect(error < .milliseconds(1))
            }
            #expect(waited < (isSame ? .milliseconds(4) : .milliseconds(250)))
        }
    }

    @Test("without answers it goes on as it went, and says how unsure it is") func holdOver() {
        var pair = Pair()
        pair.run(for: .seconds(40))
        pair.way = { _ in nil }
        pair.run(for: .seconds(100)) { pair in
            #expect(pair.error! < pair.clock.map!.uncertainty)
        }
        #expect(pair.clock.map!.uncertainty > .milliseconds(5))
    }

    @Test("answers that nobody asked for, of others or from before the question count for nothing")
    func strangers() throws {
        var pair = Pair()
        let polled = pair.clock.poll(now: pair.local)
        let question = try #require(polled)
        guard case .ping(let sequence) = question else { return }
        func pong(_ sequence: UInt32, _ received: Int64, _ sent: Int64) -> ClockMessage {
            .pong(
                sequence: sequence,
                received: SessionInstant(nanoseconds: received),
                sent: SessionInstant(nanoseconds: sent)
            )
        }
        for _ in 0..<20 {
            _ = pair.clock.receive(pong(sequence, 1, 1), from: Self.other, now: pair.local)
            _ = pair.clock.receive(pong(sequence &+ 1, 1, 1), from: Self.leader, now: pair.local)
        }
        _ = pair.clock.receive(pong(sequence, 9, 1), from: Self.leader, now: pair.local)
        _ = pair.clock.receive(pong(sequence, .min, .max), from: Self.leader, now: pair.local)
        #expect(pair.clock.map == nil)
    }

    @Test("its messages survive their bytes, and nothing else is one") func messages() throws {
        let pong = ClockMessage.pong(
            sequence: .max,
            received: SessionInstant(nanoseconds: .min),
            sent: SessionInstant(nanoseconds: .max)
        )
        for message in [ClockMessage.ping(sequence: 7), pong] {
            let bytes = message.encoded
            #expect(try ClockMessage(reading: bytes.span.bytes) == message)
            for count in 0..<bytes.count {
                #expect(throws: WireError.self) {
                    try ClockMessage(reading: Array(bytes.prefix(count)).span.bytes)
                }
            }
        }
        #expect(throws: WireError.self) { try ClockMessage(reading: [3, 0, 0, 0, 0].span.bytes) }
    }
}
