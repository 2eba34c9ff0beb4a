import Huddle
import HuddleConsole
import MeshPlayback
import MeshTimeline
import MeshWire

/// What the viewers did, in sentences for the screen.
struct WatchNews {
    /// What participants are called.
    var names: [ParticipantID: String] = [:]
    /// The participants that represent browsers, which are no viewers themselves.
    var gateways: [ParticipantID: Participant] = [:]
    /// The copies that were compared already: by participant and item.
    private var compared: [ParticipantID: ItemID] = [:]

    /// Since when a start has been held up.
    private var waitingSince: Instant?
    /// Whether the current wait has been explained.
    private(set) var isWaiting: Bool = false

    /// Says once who holds up a start that is taking long.
    mutating func waitNotice(_ view: PlaybackView, now: Instant) -> String? {
        var awaited: [ParticipantID] = []
        if case .held(let participant, _, _)? = view.timeline?.phase { awaited = [participant] }
        if let timeline = view.timeline, case .preparing = timeline.phase {
            awaited = view.state.seats.filter {
                $0.item == timeline.item && $0.ready < timeline.revision && $0.suspensions.isEmpty
            }.map(\.participant).filter(view.present.contains)
        }
        (waitingSince, isWaiting) =
            awaited.isEmpty ? (nil, false) : (waitingSince ?? now, isWaiting)
        guard let waitingSince, !isWaiting, now - waitingSince >= .milliseconds(700) else {
            return nil
        }
        isWaiting = true
        let names: [String] = awaited.map { $0 == view.participant ? "you" : name($0) }
        return "waiting for \(names.joined(separator: ", ")); press space to play without waiting"
    }

    /// A participant as others are told of it.
    func name(_ participant: ParticipantID?) -> String {
        participant.flatMap { names[$0] } ?? "somebody"
    }

    /// What happened between two views that is worth a line.
    mutating func lines(from old: PlaybackView?, to new: PlaybackView) -> [String] {
        var lines: [String] = []
        let isSame = old?.state.current == new.state.current
        // Of another film its title tells enough.
        if let old, isSame, old.state.currentEntry == new.state.currentEntry,
            let timeline = new.timeline
        {
            lines += told(old.state.timeline(of: timeline.item), timeline, new.participant)
        }
        for seat in new.state.seats
        where seat.participant != new.participant && gateways[seat.participant] == nil {
            let before = old?.state.seat(of: seat.participant)?.suspensions ?? []
            for suspension in seat.suspensions where !before.contains(suspension) {
                guard let words = Self.told(suspension.reason) else { continue }
                lines.append("\(name(seat.participant)) \(words)")
            }
            if before.contains(where: { $0.reason == .userActionRequired }),
                seat.suspensions.isEmpty
            {
                lines.append("\(name(seat.participant)) is back")
            }
            if let warning = compare(seat, new) { lines.append(warning) }
        }
        return lines
    }

    private func told(_ old: Timeline?, _ new: Timeline, _ own: ParticipantID) -> [String] {
        if case .held = new.phase, old?.phase != new.phase { return [] }
        guard let old, let originator = new.originator else { return [] }
        let name = originator == own ? "you" : name(originator)
        if new.phase == .ended { return [] }
        if old.isMeantToRun != new.isMeantToRun {
            return [new.isMeantToRun ? "\(name) started playback" : "\(name) paused"]
        }
        if old.rate != new.rate { return ["\(name) set the speed to \(speed(new.rate))"] }
        let hasMoved = old.revision != new.revision && old.phase != .ended
        return hasMoved ? ["\(name) skipped to \(clock(new.itemTime))"] : []
    }

    private static func told(_ reason: SuspensionReason) -> String? {
        switch reason {
        case .stallRecovery: "is buffering"
        case .userActionRequired: "stepped away"
        case .coordinatedPlaybackNotPossible: "cannot play this item"
        default: nil
        }
    }

    /// Says once of each copy if it is another film than ours.
    private mutating func compare(_ seat: PlaybackSeat, _ view: PlaybackView) -> String? {
        guard let own = view.state.seat(of: view.participant), own.item == seat.item,
            own.card.duration > 0, seat.card.duration > 0,
            compared[seat.participant] != seat.item
        else { return nil }
        compared[seat.participant] = seat.item
        guard ItemMatch(own.card, seat.card) == .differs else { return nil }
        return "\(name(seat.participant)) has a different copy: theirs is "
            + "\(clock(seat.card.duration)) long, yours is \(clock(own.card.duration)); use "
            + "--offset to align yours"
    }
}

extension Timeline {
    /// Whether people who watch would say that it runs.
    var isMeantToRun: Bool {
        switch phase {
        case .preparing, .running, .held: true
        case .paused, .ended: false
        }
    }
}

/// A position as players show it: `2:05`, `1:02:05`.
func clock(_ itemTime: Int64) -> String {
    let seconds = max(itemTime, 0) / 1_000_000_000
    func two(_ number: Int64) -> String { number < 10 ? "0\(number)" : "\(number)" }
    let minutes = seconds / 60 % 60
    guard seconds >= 3600 else { return "\(minutes):\(two(seconds % 60))" }
    return "\(seconds / 3600):\(two(minutes)):\(two(seconds % 60))"
}

/// A rate as players show it: `1.5×`.
func speed(_ rate: Int32) -> String {
    let hundredths = (Int(rate) + 5000) / 10_000
    return "\(decimals(Double(hundredths) / 100, hundredths % 10 == 0 ? 1 : 2))×"
}
