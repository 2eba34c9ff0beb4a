package import MeshWire

/// The clock that a room's members share: the leader's, which the others estimate (`50-journal-and-playback.md`
/// B2).
///
/// Sans-IO: ``poll(now:)`` says what to ask, ``receive(_:from:now:)`` takes what was answered, and ``map`` is the
/// session's clock beside the node's own. It moves without steps: what a new estimate says differently is made
/// good at 500 parts in a million, unless it is more than 20 ms.
package struct SharedClock: Sendable {
    /// Whose clock counts.
    package enum Reference: Hashable, Sendable {
        /// This node is in no room, so there is no clock.
        case none
        /// This node leads.
        case own
        /// That process leads.
        case peer(ProcessID)
    }

    /// The session's clock; `nil` until enough is known, and until who leads now was heard to mean the same one.
    package var map: ClockMap? { isConfirmed ? known : nil }
    /// Whose clock counts.
    package private(set) var reference = Reference.none
    /// Whether somebody reads the clock: else nobody is asked.
    package private(set) var isWanted = false

    private var known: ClockMap?
    /// Whether who leads now has the clock that is known: behind a merge it may be another, hours away.
    private var isConfirmed = false
    private var estimate = ClockEstimate()
    /// Questions without an answer; the newest are kept.
    private var questions: [(sequence: UInt32, sent: Instant)] = []
    private var sequence: UInt32
    /// How many questions follow quickly.
    private var burst = 0
    private var nextQuestion: Instant?
    private var generator: SeededGenerator

    private static let burstQuestions = 16
    private static let burstSpacing = Duration.milliseconds(25)
    private static let spacing = Duration.milliseconds(500)
    private static let questionLimit = 16
    /// What is more than this is a step.
    private static let slewLimit = Duration.milliseconds(20)
    /// How fast a difference is made good, in parts of a thousand million.
    private static let slewRate: Int64 = 500_000

    package init(generator: SeededGenerator) {
        self.generator = generator
        sequence = UInt32(truncatingIfNeeded: self.generator.next())
    }

    /// When ``poll(now:)`` has something to say.
    package var deadline: Instant? { nextQuestion }

    /// Somebody else leads, or nobody.
    package mutating func follow(_ reference: Reference, now: Instant) {
        guard reference != self.reference else { return }
        self.reference = reference
        estimate = ClockEstimate()
        questions = []
        switch reference {
        case .none:
            known = nil
            nextQuestion = nil
        case .own:
            nextQuestion = nil
            // What was estimated goes on as the room's clock: nobody hears a step. It goes as fast as this node's own:
            // a speed that was estimated, or made good a difference, would stay with the room from lead to lead.
            known = ClockMap(
                generation: known?.generation ?? 0,
                origin: now,
                base: known?.session(at: now) ?? SessionInstant(nanoseconds: now.nanoseconds),
                slope: 0
            )
            isConfirmed = true
        case .peer:
            isConfirmed = false
            hurry(now: now)
        }
    }

    /// Somebody reads the clock, or nobody does any more.
    package mutating func want(_ isWanted: Bool, now: Instant) {
        guard isWanted != self.isWanted else { return }
        self.isWanted = isWanted
        if isWanted { hurry(now: now) } else { nextQuestion = nil }
    }

    /// The machine slept, or the way to the leader is another: what was measured before tells little.
    package mutating func restart(now: Instant) {
        guard case .peer = reference else { return }
        estimate = ClockEstimate()
        questions = []
        hurry(now: now)
    }

    private mutating func hurry(now: Instant) {
        guard isWanted, case .peer = reference else { return }
        burst = Self.burstQuestions
        nextQuestion = now
    }

    /// The question to send to the reference now, if one is due.
    package mutating func poll(now: Instant) -> ClockMessage? {
        guard let due = nextQuestion, due <= now else { return nil }
        // The machine slept, or the process stood still.
        if now - due > .seconds(1) { restart(now: now) }
        burst = max(burst - 1, 0)
        // Not in step with anybody else's.
        let spacing = Self.spacing * Int.random(in: 90...110, using: &generator) / 100
        nextQuestion = now + (burst > 0 ? Self.burstSpacing : spacing)
        sequence &+= 1
        questions.append((sequence, now))
        if questions.count > Self.questionLimit { questions.removeFirst() }
        steer(now: now)
        return .ping(sequence: sequence)
    }

    /// Takes a message of `peer`; answers what to send back.
    package mutating func receive(
        _ message: ClockMessage,
        from peer: ProcessID,
        now: Instant
    ) -> ClockMessage? {
        switch message {
        case .ping(let sequence):
            guard reference == .own, let map else { return nil }
            let instant = map.session(at: now)
            return .pong(sequence: sequence, received: instant, sent: instant)
        case .pong(let sequence, let received, let sent):
            guard reference == .peer(peer),
                let place = questions.firstIndex(where: { $0.sequence == sequence })
            else { return nil }
            let asked = questions.remove(at: place).sent
            let roundTrip = (now - asked) - (sent - received)
            guard roundTrip >= .zero, sent >= received else { return nil }
            let middle = asked + (now - asked) / 2
            let there = received + (sent - received) / 2
            if let known {
                let difference = there - known.session(at: middle)
                if difference.magnitude <= Self.slewLimit + roundTrip / 2 { isConfirmed = true }
            }
            // What was asked before there was a way was asked in vain.
            if estimate.samples.isEmpty, burst == 0 { hurry(now: now) }
            estimate.add(
                ClockEstimate.Sample(
                    at: middle,
                    offset: there - SessionInstant(nanoseconds: middle.nanoseconds),
                    roundTrip: roundTrip
                )
            )
            steer(now: now)
            return nil
        }
    }

    /// Turns the clock towards what is estimated now.
    private mutating func steer(now: Instant) {
        guard let line = estimate.line(at: now) else { return }
        isConfirmed = true
        let target = SessionInstant(nanoseconds: now.nanoseconds) + line.offset
        let shown = known?.session(at: now)
        let error = shown.map { target - $0 } ?? .zero
        let distance = max(error, .zero - error)
        guard let shown, distance <= Self.slewLimit else {
            known = ClockMap(
                generation: (known?.generation ?? 0) &+ 1,
                origin: now,
                base: target,
                slope: line.slope,
                uncertainty: line.uncertainty
            )
            return
        }
        // Half of it until the next look, so that it never swings.
        let correction = min(max(error.wholeNanoseconds, -Self.slewRate), Self.slewRate)
        known = ClockMap(
            generation: known?.generation ?? 0,
            origin: now,
            base: shown,
            slope: line.slope + correction,
            uncertainty: line.uncertainty + distance
        )
    }
}
