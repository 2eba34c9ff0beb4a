import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleDesktop
import Synchronization

/// Shows a node's new offers and invitations as desktop notifications, and passes the answers back.
final class DesktopAlerts: Sendable {
    private let socket: @Sendable () -> String
    private let notifier: Notifier = Notifier()
    /// The senders whose offers have a notification with actions.
    private let asking: Mutex<Set<String>> = Mutex([])

    init(socket: @escaping @Sendable () -> String) { self.socket = socket }

    func show(_ notice: NoticeInfo) {
        guard notice.invitesTo != nil else { return }
        notifier.post(
            "invitation from \(notice.who)",
            summary: "\(notice.who) invites you".printable,
            body: notice.text.printable
        ) { [self] isAccepted in
            ask([.answerNotice(number: .count(notice.number), isAccepted: isAccepted)])
        }
    }

    /// Keeps one notification per sender, which covers all of its offers that are waiting.
    func show(arrived: [OfferSummary], waiting: [OfferSummary]) {
        let open: [String: [OfferSummary]] = Dictionary(grouping: waiting, by: \.from)
        let answered: Set<String> = asking.withLock {
            exchange(&$0, with: $0.union(arrived.map(\.from)).intersection(open.keys))
                .subtracting(open.keys)
        }
        for sender in answered { notifier.close("files from \(sender)") }
        for (sender, new) in Dictionary(grouping: arrived, by: \.from) {
            let files: [OfferSummary] = open[sender] ?? new
            let count: String = files.count == 1 ? "a file" : "\(files.count) files"
            let respond: Notifier.Response = { [self] in answer(files.map(\.id), isAccepted: $0) }
            notifier.post(
                "files from \(sender)",
                summary: "\(sender) \(open[sender] == nil ? "sent" : "offers") \(count)".printable,
                body: OfferSummary.list(files.map(\.name), of: files.count).printable,
                respond: open[sender] == nil ? nil : respond
            )
        }
    }

    /// Answers those of the offers that the user has not answered in another way.
    private func answer(_ ids: [String], isAccepted: Bool) {
        let list: FileList? = try? ControlClient(path: socket()).ask(.listFiles(ids: ids)).decode()
        ask(
            (list?.files ?? []).filter { $0.state == .offered }.map {
                isAccepted ? .acceptFile(file: $0.id) : .declineFile(file: $0.id)
            }
        )
    }

    private func ask(_ requests: [Request]) {
        for request in requests {
            do { try ControlClient(path: socket()).ask(request) } catch {
                Terminal.log("huddle: \(error.message.printable)")
                notifier.post("failure", summary: "Huddle", body: error.message.printable)
            }
        }
    }
}
