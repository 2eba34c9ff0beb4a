import MeshTimeline
import MeshWire

// What is done about each phase of a timeline.
extension PlayerFollower {
    /// A command leaves so much earlier than it is due, for its way to the player.
    private static let margin = Duration.microseconds(300)
    /// A start that is later than this is made good.
    private static let punctual = Duration.milliseconds(3)
    /// A player that stands and is later than this goes where the others will be, rather than run after them.
    private static let tardy = Duration.milliseconds(20)

    /// Has a player stand while the machine is asleep; answers whether it is.
    mutating func rest(now: Instant) -> Bool {
        guard let asleepSince else { return false }
        if target != nil {
            // Of a machine that did not say that it woke the clock tells.
            let end = asleepSince + .seconds(10)
            guard now < end else {
                wake(now: now)
                return false
            }
            wait(until: end)
        }
        leaveCourse()
        if player.isRunning { pause(now: now) }
        return true
    }

    /// Has the player do what a timeline says.
    mutating func keep(to timeline: Timeline, now: Instant) {
        switch timeline.phase {
        case .paused(let snaps): stand(timeline, isCommon: snaps || isNewcomer, now: now)
        case .preparing, .held: stand(timeline, isCommon: true, now: now)
        case .running: run(timeline, now: now)
        case .ended:
            leaveCourse()
            turn(to: timeline.rate)
            // Who is about to come to the end himself may.
            if player.isRunning, !isNearEnd { pause(now: now) }
        }
    }

    private var isNearEnd: Bool {
        guard let duration = player.medium?.duration, let position = player.position else {
            return false
        }
        return duration - position < 2_000_000_000
    }

    // MARK: Standing

    /// Stands at once, and then, if all show one frame, at that one.
    private mutating func stand(_ timeline: Timeline, isCommon: Bool, now: Instant) {
        leaveCourse()
        if player.isRunning { pause(now: now) }
        turn(to: timeline.rate)
        let place = max(settings.own(timeline.itemTime), 0)
        guard player.isShowing, player.position != nil else {
            // Of several seeks the last one counts.
            if isCommon, let aim = player.aim, aim.position != place { seek(to: place, now: now) }
            return
        }
        if player.stands(at: place) {
            guard now >= player.settled else { return wait(until: player.settled) }
            isNewcomer = false
            tellReady(timeline)
            tell(isOutOfStep: false)
        } else if isCommon {
            seek(to: place, now: now)
        }
    }

    private mutating func tellReady(_ timeline: Timeline) {
        guard told.ready != timeline.revision else { return }
        told.ready = timeline.revision
        outputs.append(.ready(revision: timeline.revision))
    }

    private mutating func tellEnd(_ timeline: Timeline) {
        guard told.ended != timeline.revision else { return }
        told.ended = timeline.revision
        outputs.append(.ended(revision: timeline.revision))
    }

    private mutating func tell(isOutOfStep: Bool) {
        guard isOutOfStep != told.isOutOfStep else { return }
        told.isOutOfStep = isOutOfStep
        outputs.append(.outOfStep(isOutOfStep))
    }

    // MARK: Running

    private mutating func run(_ timeline: Timeline, now: Instant) {
        // Without a clock nobody knows where the others are; what runs, runs on.
        guard let clock else { return }
        let next = Course(timeline: timeline, clock: clock, settings: settings)
        guard player.isRunning else { return start(on: next, now: now) }
        guard player.isShowing else { return }
        correct(change(to: next, now: now), now: now)
    }

    /// What a running player runs on now: a change that lies ahead waits for its instant.
    private mutating func change(to next: Course, now: Instant) -> Course {
        guard let old = course else {
            course = next
            drift.doubt(now: now)
            return next
        }
        var going = next
        if old.timeline != next.timeline {
            let change = next.start - Self.margin
            if change > now {
                going.timeline = old.timeline
                wait(until: change)
            } else if old.timeline.rate != next.timeline.rate {
                nudge = nil
                drift.begin(after: .milliseconds(150), now: now)
                starts.disturbed()
            }
        }
        course = going
        // Where it was right before it may be wrong now: after a step of the clock, or of the timeline.
        let step = going.instant(of: old.position(at: now)) - now
        if step.magnitude > .milliseconds(5) {
            nudge = nil
            drift.doubt(now: now)
            starts.disturbed()
        }
        return going
    }

    /// Keeps a running player in step.
    private mutating func correct(_ course: Course, now: Instant) {
        if let nudge {
            if now < nudge.until {
                wait(until: nudge.until)
            } else {
                self.nudge = nil
                drift.begin(after: .milliseconds(150), now: now)
            }
        }
        let silence = player.lastSign + max(.milliseconds(300), player.interval * 4)
        if now >= silence { isSilent = true } else { wait(until: silence) }
        // What was to be made good is little beside what is missing now.
        if isSilent || player.isStarved { nudge = nil }
        turn(to: nudge?.rate ?? course.timeline.rate)
        guard !player.isStarved else { return }
        // What is live has no position that others know.
        guard !isSilent, nudge == nil, player.medium?.isSeekable == true else { return }
        let verdict = drift.look(course, interval: player.interval, now: now)
        if drift.isSure, let error = drift.error {
            starts.learn(course.position(at: now + error) - course.position(at: now))
        }
        switch verdict {
        case .nudge(let correction):
            nudge = (correction.rate, now + correction.length)
            turn(to: correction.rate)
            wait(until: now + correction.length)
        case .far:
            if patience.allows(now: now) {
                meet(on: course, now: now)
            } else {
                tell(isOutOfStep: true)
            }
        case nil:
            guard let error = drift.error, error.magnitude < DriftController.reach else { return }
            tell(isOutOfStep: false)
        }
    }

    // MARK: Starting

    /// Has a player that stands run as soon as the others are where it stands.
    private mutating func start(on course: Course, now: Instant) {
        leaveCourse()
        turn(to: course.timeline.rate)
        starts.prepare(for: course.timeline.rate)
        guard player.isShowing, let position = player.position, let medium = player.medium else {
            return
        }
        if player.isAtEnd, course.position(at: now + DriftController.reach) >= position {
            return tellEnd(course.timeline)
        }
        guard medium.isSeekable else {
            let due = course.start - Self.margin
            return now >= due ? begin(on: course, late: .zero, now: now) : wait(until: due)
        }
        let jump = player.isSought ? starts.jump : 0
        let due = course.instant(of: position + jump) - Self.margin
        guard due <= now else {
            let isSoon = due - now < starts.lead + .seconds(1)
            let isThere = player.stands(at: meetingPlace(on: course, now: now))
            return isSoon || isThere ? wait(until: due) : meet(on: course, now: now)
        }
        let late = now - due
        if late > Self.tardy, starts.mayRetry {
            meet(on: course, now: now)
        } else {
            begin(on: course, late: late, now: now)
        }
    }

    private mutating func begin(on course: Course, late: Duration, now: Instant) {
        let isPunctual = late <= Self.punctual
        starts.started(teaches: isPunctual && player.isSought)
        outputs.append(.command(.resume))
        player.resume(now: now)
        isSilent = false
        self.course = course
        drift.started(now: now)
        wait(until: now + .milliseconds(300))
        isNewcomer = false
        tellReady(course.timeline)
        guard !isPunctual, late <= DriftController.reach else { return }
        // How much is missing is known, so nobody needs to look first.
        let correction = DriftController.nudge(against: .zero - late, at: course.timeline.rate)
        nudge = (correction.rate, now + correction.length)
        turn(to: correction.rate)
        wait(until: now + correction.length)
    }

    /// Where a player has to stand to run as soon as the others come.
    private func meetingPlace(on course: Course, now: Instant) -> Int64 {
        let meeting = max(now + starts.lead, course.start)
        return max(course.position(at: meeting) - starts.jump, 0)
    }

    /// Sends the player to where the others will be in a moment, to start there.
    private mutating func meet(on course: Course, now: Instant) {
        let place = meetingPlace(on: course, now: now)
        if let duration = player.medium?.duration, duration > 0, place >= duration {
            // The others are behind the end of this copy, or about to be.
            if !player.isRunning { tellEnd(course.timeline) }
            return
        }
        leaveCourse()
        if player.isRunning { pause(now: now) }
        turn(to: course.timeline.rate)
        seek(to: place, now: now)
        starts.sent()
    }

    // MARK: Alone

    /// Has a player that follows nothing do what its user wants.
    mutating func goAlone(now: Instant) {
        leaveCourse()
        tell(isOutOfStep: false)
        if let place = wish.place {
            wish.place = nil
            if player.medium?.isSeekable == true { seek(to: place, now: now) }
        }
        turn(to: wish.rate)
        guard wish.isRunning != player.isRunning else { return }
        if wish.isRunning {
            outputs.append(.command(.resume))
            player.resume(now: now)
            isSilent = false
        } else {
            pause(now: now)
        }
    }

    // MARK: Commands

    private mutating func pause(now: Instant) {
        outputs.append(.command(.pause))
        player.pause(now: now)
    }

    private mutating func turn(to rate: Int32) {
        guard rate != player.rate else { return }
        outputs.append(.command(.rate(rate)))
        player.turn(to: rate)
    }

    private mutating func seek(to place: Int64, now: Instant) {
        outputs.append(.command(.seek(place, isExact: true)))
        player.seek(to: place, now: now)
    }
}
