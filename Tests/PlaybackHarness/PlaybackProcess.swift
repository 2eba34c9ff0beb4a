import MeshMessaging
import MeshConsensus
package import MeshSimulator
package import MeshEngine
import MeshPlayback
import MeshSession
package import MeshTimeline
package import MeshWire

/// A whole participant on a simulated node: the engine, a coordinator, a follower and a model player, joined as
/// `HuddleMedia` joins them on real machines.
package final class PlaybackProcess: SimulatedProcess {
    package typealias Event = MeshEngine.Event

    /// What the user or the program wants.
    package enum Command: Sendable {
        /// For the engine alone.
        case engine(MeshEngine.Command)
        /// Takes part in a session's playback, whose participant the node is.
        case connect(SessionID)
        /// Loads an item.
        case load(ItemID)
        case play
        /// At the frame that is shown here.
        case pause
        case seek(Int64)
        case rate(Int32)
        /// Goes its own way, or comes back.
        case suspend(Bool, for: SuspensionReason = .userActionRequired)
        /// Has all wait for whoever goes its own way for one of these reasons.
        case wait(for: [PlaybackRules.Wait])
        /// The player's process stands still for a while.
        case freeze(Duration)
    }

    let engine: EngineProcess
    private(set) var coordinator = Coordinator()
    /// The player and what keeps it in step.
    package private(set) var seat: FollowedPlayer
    private var session: SessionID?
    private var viewed = Position.zero
    private var outbox: [PlaybackOperation.Intent] = []
    /// What is on its way into the log: one thing at a time.
    private var sent: (request: RequestID, intent: PlaybackOperation.Intent)?
    private var nextRequest: RequestID = 1 << 40
    private var stall: UInt64?
    private var absence: UInt64?

    package init(_ engine: EngineProcess, player: ModelPlayer) {
        self.engine = engine
        seat = FollowedPlayer(player)
    }

    package func handle(datagram: RawSpan, from sender: SocketAddress, now: Instant) {
        engine.handle(datagram: datagram, from: sender, now: now)
    }

    package func handleTimer(now: Instant) { engine.handleTimer(now: now) }

    package func handle(command: Command, now: Instant) {
        switch command {
        case .engine(let command): engine.handle(command: command, now: now)
        case .connect(let session):
            self.session = session
            coordinator.connect()
        case .load(let item):
            seat.load(item, now: now)
            take(coordinator.change(to: item), now: now)
        case .play:
            let firstFrame = seat.follower.firstFrame
            take(
                coordinator.ask(.play(rate: nil, firstFrame: firstFrame, isImmediate: false)),
                now: now
            )
        case .pause:
            let itemTime = seat.follower.position ?? 0
            take(coordinator.ask(.pause(itemTime: itemTime, snaps: true)), now: now)
        case .seek(let itemTime):
            let firstFrame = seat.follower.firstFrame
            take(
                coordinator.ask(
                    .seek(itemTime: itemTime, firstFrame: firstFrame, isImmediate: false)
                ),
                now: now
            )
        case .rate(let rate): take(coordinator.ask(.rate(rate)), now: now)
        case .suspend(let isSuspended, let reason): suspend(&absence, isSuspended, reason, now)
        case .wait(let waits): take(coordinator.wait(for: waits), now: now)
        case .freeze(let duration): seat.player.freeze(for: duration, now: now)
        }
    }

    package func poll(
        now: Instant,
        into batch: inout DatagramBatch,
        events: inout [Event]
    ) -> Instant? {
        while true {
            let first = events.count
            let wake = engine.poll(now: now, into: &batch, events: &events)
            for event in events[first...] { hear(event, now: now) }
            readLog(now: now)
            let count = seat.told.count
            let due = seat.advance(to: now)
            for told in seat.told[count...] { hear(told.output, now: now) }
            let isNews = events.count > first || seat.told.count > count
            guard send(now: now) || isNews else {
                guard let wake, let due else { return wake ?? due }
                return min(wake, due)
            }
        }
    }

    /// What it is at, for people who look into a run.
    func state(now: Instant) -> String {
        """
        \(seat.player.isRunning ? "runs" : "stands") at \(seat.follower.position ?? -1), \
        told \(seat.player.commands.suffix(3).map(\.command)), says \(seat.told.suffix(2).map(\.output)), \
        \(coordinator.suspensions.count) suspensions, follows \(coordinator.target != nil), \
        waits for \(sent.map { "\($0.intent)" } ?? "nothing"), wants \(outbox.count), \
        session's time \(seat.clock?.session(at: now).nanoseconds ?? -1)
        """
    }

    // MARK: What is heard

    private func hear(_ event: Event, now: Instant) {
        switch event {
        case .clock(let clock): seat.clock = clock
        case .completed(let request, let result):
            guard let sent, sent.request == request else { return }
            self.sent = nil
            if case .success(let committed) = result {
                guard case .refused = committed.result else { return }
            }
            take(coordinator.refused(sent.intent), now: now)
        default: break
        }
    }

    private func hear(_ output: PlayerFollower.Output, now: Instant) {
        switch output {
        case .ready(let revision): outbox.append(.ready(revision: revision))
        case .ended(let revision): outbox.append(.ended(revision: revision))
        case .stalled(let isStalled): suspend(&stall, isStalled, .stallRecovery, now)
        case .command, .outOfStep: break
        }
    }

    private func suspend(
        _ token: inout UInt64?,
        _ isSuspended: Bool,
        _ reason: SuspensionReason,
        _ now: Instant
    ) {
        if isSuspended, token == nil {
            let (new, actions) = coordinator.begin(reason)
            token = new
            take(actions, now: now)
        } else if !isSuspended, let old = token {
            token = nil
            take(coordinator.end(old), now: now)
        }
    }

    private func readLog(now: Instant) {
        guard let session, engine.applied != viewed, let found = engine.room?.session(session),
            let own = found.participant(of: engine.process)
        else { return }
        viewed = engine.applied
        let view = PlaybackView(
            state: found.playback,
            position: viewed,
            participant: own.id,
            present: found.participants.filter(\.isPresent).map(\.id),
            isLead: found.steward == own.id
        )
        take(coordinator.update(view), now: now)
    }

    // MARK: What is done

    private func take(_ actions: [Coordinator.Action], now: Instant) {
        for action in actions {
            switch action {
            case .submit(let intent): outbox.append(intent)
            case .follow(let timeline): seat.follower.follow(timeline, now: now)
            case .perform(let intent): seat.follower.perform(intent, now: now)
            }
        }
    }

    /// Gives the engine the next thing for the log, if none is under way and the clock is known.
    private func send(now: Instant) -> Bool {
        guard sent == nil, let session, let intent = outbox.first else { return false }
        let instant = seat.clock?.session(at: now)
        guard instant != nil || intent.isTimeless else { return false }
        outbox.removeFirst()
        sent = (nextRequest, intent)
        let operation = PlaybackOperation(
            at: instant ?? SessionInstant(nanoseconds: 0),
            basedOn: engine.applied,
            intent
        )
        engine.handle(
            command: .submit(nextRequest, .playback(operation), session: session, level: .majority),
            now: now
        )
        nextRequest += 1
        return true
    }
}

extension PlaybackOperation.Intent {
    /// Whether it means the same whenever it is said.
    fileprivate var isTimeless: Bool {
        switch self {
        case .item, .ready, .rules, .enqueue, .dequeue: true
        default: false
        }
    }
}
