import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl

/// `huddle notices`: what others told the room, and the answers to their invitations.
enum NoticesCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        guard let verb = invocation.operands.first else {
            return try invocation.run(.listNotices, list)
        }
        var chosen: JSON?
        if let number = invocation.operands.dropFirst().first {
            guard let number = Int64(number), number > 0 else {
                throw .usage(
                    "'\(number.printable)' is not a valid notice number",
                    command: "notices"
                )
            }
            chosen = .integer(number)
        }
        let request: Request = .answerNotice(number: chosen, isAccepted: verb == "accept")
        let word = verb == "accept" ? "accepted" : "declined"
        return try invocation.run(request) { (answer: AnsweredNotice) in
            "\(word): \(answer.text); \(answer.who) was notified".printable
        }
    }

    /// Logs a notice, up to a limit that keeps members from filling a background node's log.
    static func log(_ notice: NoticeInfo) {
        let limit: Int = 1000
        guard Terminal.isLog, notice.number >= limit else { return Terminal.log(text(notice)) }
        guard notice.number == limit else { return }
        Terminal.log("further notices are not logged; run 'huddle notices' to list the latest")
    }

    private static func list(_ answer: NoticeList) -> String {
        let lines = answer.notices.map { "\(String($0.number).leading(4))  \(text($0))" }
        return lines.isEmpty ? "no notices" : lines.joined(separator: "\n")
    }

    private static func text(_ notice: NoticeInfo) -> String {
        guard notice.invitesTo != nil else { return "\(notice.who) \(notice.text)".printable }
        let hint =
            notice.isAnswered == true
            ? "answered" : "start it with 'huddle notices accept \(notice.number)'"
        return "\(notice.who) invited you to '\(notice.text)' (\(hint))".printable
    }
}
