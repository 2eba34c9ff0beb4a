import Huddle
import HuddleClient
import MeshNet
import MeshWire

/// The newest notices of the room, as the node of `huddle up` keeps and shows them.
private struct NoticeLog {
    struct Entry {
        var number: Int
        var notice: Notice
        var isAnswered = false

        var info: NoticeInfo {
            var info: NoticeInfo = NoticeInfo(number: number, who: notice.who, text: notice.text)
            switch notice.subject {
            case .event(let session, _): info.session = hexadecimal(session.bytes)
            case .invitation(_, let activity):
                (info.invitesTo, info.isAnswered) = (activity, isAnswered)
            case .answer: break
            }
            return info
        }
    }

    /// Notices kept for those who look later.
    static let kept = 64

    private(set) var entries: [Entry] = []
    private var last = 0

    /// Keeps a notice and says what is told of it.
    mutating func keep(_ notice: Notice) -> NoticeInfo {
        last += 1
        let entry = Entry(number: last, notice: notice)
        entries.append(entry)
        if entries.count > Self.kept { entries.removeFirst(entries.count - Self.kept) }
        return entry.info
    }

    /// The invitation of this number, or the newest that was not answered.
    func invitation(_ number: Int?) -> Entry? {
        entries.last { entry in
            guard case .invitation = entry.notice.subject else { return false }
            return number.map { entry.number == $0 } ?? !entry.isAnswered
        }
    }

    /// Forgets the notices; their numbers are not used again.
    mutating func removeAll() { entries = [] }

    mutating func noteAnswer(_ number: Int) {
        guard let index = entries.firstIndex(where: { $0.number == number }) else { return }
        entries[index].isAnswered = true
    }
}

/// Shows what members of the room tell all others, and answers their invitations.
actor NoticeService: LoopActor {
    nonisolated let loop: EventLoop
    private let node: Node
    private let events: EventBus
    private let onNotice: @Sendable (NoticeInfo) -> Void
    private var notices: NoticeLog = NoticeLog()

    init(node: Node, events: EventBus, onNotice: @escaping @Sendable (NoticeInfo) -> Void) {
        (self.node, self.events, self.onNotice, loop) = (node, events, onNotice, node.loop)
    }

    /// Follows the notices for as long as the node runs.
    func run() async {
        for await notice in node.observers.notices.subscribe() {
            if case .answer = notice.subject { continue }
            let shown: NoticeInfo = notices.keep(notice)
            onNotice(shown)
            await events.publish(.notice, shown, on: .notices)
        }
    }

    func list() -> NoticeList { NoticeList(notices: notices.entries.map(\.info)) }

    func forgetRoom() { notices.removeAll() }

    func answer(_ number: Int?, accepting: Bool) async throws -> AnsweredNotice {
        let room: Room = try await node.requireRoom()
        guard let entry = notices.invitation(number) else {
            throw ControlFailure(
                "noInvitation",
                number.map { "no such invitation: \($0)" }
                    ?? "there is no invitation to answer",
                hint: "run 'huddle notices' to list the notices"
            )
        }
        do {
            try await room.answer(entry.notice, accepting: accepting)
        } catch {
            guard case .notDelivered(let failures) = error, failures.isEmpty else { throw error }
            throw ControlFailure("gone", "'\(entry.notice.who)' is no longer in the room")
        }
        notices.noteAnswer(entry.number)
        return AnsweredNotice(who: entry.notice.who, text: entry.notice.text)
    }
}
