import MeshTimeline
import MeshConsensus
import MeshPlayback
import MeshSession
import MeshTransport
import MeshWire

/// The clock that a room shares, and what its leader does for sessions that play something.
struct PlaybackDuties: Sendable {
    var clock: SharedClock
    /// One for each session that has something on.
    var conductors: [SessionID: Conductor] = [:]
    /// When a conductor has something to do.
    var conductorsDue: Instant?
    /// The clock that the application was told.
    var told: ClockMap?
    /// Whether the application reads the clock, whatever is playing.
    var isClockRequested: Bool = false

    init(generator: SeededGenerator) {
        clock = SharedClock(generator: generator)
    }

    var deadline: Instant? { earliest(clock.deadline, conductorsDue) }
}

extension Engine {
    /// Asks the leader for the time, and starts and ends what is due if this node leads.
    mutating func advancePlayback(to now: Instant) {
        if let question = playback.clock.poll(now: now),
            case .peer(let leader) = playback.clock.reference
        {
            endpoint.sendControl(
                machine: .clock,
                question.encoded,
                to: leader.nodeID
            )
        }
        if let due = playback.conductorsDue, due <= now { conduct(now: now) }
        tellClock()
    }

    mutating func receiveClock(_ bytes: [UInt8], from peer: ProcessID, now: Instant) {
        guard let message = try? ClockMessage(reading: bytes.raw) else { return }
        if let answer = playback.clock.receive(message, from: peer, now: now) {
            endpoint.sendControl(machine: .clock, answer.encoded, to: peer.nodeID)
        }
        tellClock()
    }

    /// Looks at the room again: who leads, and whether anything is on that this node takes part in.
    mutating func reviewPlayback(now: Instant) {
        let reference = (view?.leader).map { leader in
            leader == process ? SharedClock.Reference.own : .peer(leader)
        }
        playback.clock.follow(reference ?? .none, now: now)
        let isOn = room?.sessions.contains {
            $0.playback.current != nil && $0.participant(of: process) != nil
        }
        playback.clock.want(isOn == true || playback.isClockRequested, now: now)
        conduct(now: now)
        tellClock()
    }

    private mutating func conduct(now: Instant) {
        playback.conductorsDue = nil
        guard runtime?.consensus.role == .leader, let room, let map = playback.clock.map else {
            playback.conductors = [:]
            return
        }
        let playing = room.sessions.filter { $0.playback.current != nil }
        playback.conductors = playback.conductors.filter { id, _ in playing.contains { $0.id == id }
        }
        let lead = playing.isEmpty ? .zero : startLead
        for session in playing {
            var deadline: SessionInstant?
            let operations = playback.conductors[session.id, default: Conductor()].poll(
                session.playback,
                present: session.participants.filter(\.isPresent).map(\.id),
                now: map.session(at: now),
                lead: lead,
                deadline: &deadline
            )
            for operation in operations {
                runtime?.sequence(.playback(operation), session: session.id, for: nil, now: now)
            }
            if let deadline {
                playback.conductorsDue = earliest(playback.conductorsDue, map.local(at: deadline))
            }
        }
    }

    /// How far ahead a start must lie: the leader hears that it stands after one round trip, the others half
    /// a round trip later.
    private var startLead: Duration {
        let slowest = links.reduce(Duration.zero) { slowest, link in
            guard let path = endpoint.statistics(of: link.process.nodeID) else { return slowest }
            return max(slowest, path.roundTrip * 3 / 2 + path.jitter * 4)
        }
        return min(max(slowest + .milliseconds(10), .milliseconds(15)), .milliseconds(500))
    }

    private mutating func tellClock() {
        guard playback.clock.map != playback.told else { return }
        playback.told = playback.clock.map
        events.append(.clock(playback.told))
    }
}
