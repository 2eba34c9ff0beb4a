import Huddle
import MeshWire

/// Remembers the last broadcast on each channel, to find those that it left out.
///
/// A node that is cut off, or has just woken up, does not know who has joined a session meanwhile.
struct BroadcastHistory {
    private struct Entry {
        var session: Session
        let channel: String
        var time: Instant
        var known: Set<ParticipantID>
    }

    private static let limit: Int = 256

    /// The most recent is last.
    private var entries: [Entry] = []
    private let participants: (Session) -> [Participant]

    init(participants: @escaping (Session) -> [Participant]) { self.participants = participants }

    mutating func note(in session: Session, on channel: String, at now: Instant) {
        let index: Int? = entries.lastIndex { $0.session.id == session.id && $0.channel == channel }
        var entry: Entry =
            index.map { entries.remove(at: $0) }
            ?? Entry(
                session: session,
                channel: channel,
                time: now,
                known: Set(participants(session).map(\.participantID))
            )
        (entry.session, entry.time) = (session, now)
        entries.append(entry)
        if entries.count > Self.limit { entries.removeFirst() }
    }

    /// Returns a notice for each participant that has appeared since the last call.
    mutating func takeNotices() -> [(member: NodeID, notice: GapNotice)] {
        var notices: [(member: NodeID, notice: GapNotice)] = []
        for (index, entry) in entries.enumerated() {
            let current: [Participant] = participants(entry.session)
            let topic: GapNotice.Topic = GapNotice.Topic(entry.session.id, entry.channel)
            for new in current
            where !entry.known.contains(new.participantID) {
                notices.append((new.node, GapNotice(topic: topic, time: entry.time)))
            }
            if entry.known.count > Self.limit { entries[index].known = [] }
            entries[index].known.formUnion(current.map(\.participantID))
        }
        return notices
    }
}
