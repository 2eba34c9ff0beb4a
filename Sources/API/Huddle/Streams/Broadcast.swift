import Synchronization

/// Sends events to any number of subscribers, whose sequences end when it finishes or is released.
package final class Broadcast<Element: Sendable>: Sendable {
    private struct State {
        var mailboxes: [Mailbox<Element>] = []
        var backlog: [Element] = []
        var isFinished: Bool = false
    }

    let capacity: Int
    private let state: Mutex<State> = Mutex(State())
    private let keepsBacklog: Bool

    /// With `keepsBacklog`, events without a subscriber are kept for the next one.
    package init(capacity: Int, keepsBacklog: Bool = false) {
        self.capacity = capacity
        self.keepsBacklog = keepsBacklog
    }

    deinit { finish() }

    var subscribers: [Mailbox<Element>] {
        state.withLock { $0.mailboxes.filter { !$0.isAbandoned } }
    }

    package func subscribe(startingWith initial: [Element] = []) -> MailboxSequence<Element> {
        let mailbox = Mailbox<Element>(.newest(capacity))
        state.withLock { state in
            for element in initial + state.backlog { mailbox.send(element) }
            state.backlog = []
            state.mailboxes.removeAll(where: \.isAbandoned)
            if state.isFinished { mailbox.finish() } else { state.mailboxes.append(mailbox) }
        }
        return mailbox.makeSequence()
    }

    package func send(_ element: @autoclosure () -> Element) {
        guard keepsBacklog || !subscribers.isEmpty else { return }
        let element: Element = element()
        let mailboxes: [Mailbox<Element>] = state.withLock { state in
            state.mailboxes.removeAll(where: \.isAbandoned)
            if keepsBacklog, state.mailboxes.isEmpty { state.backlog.append(element) }
            if state.backlog.count > capacity { state.backlog.removeFirst() }
            return state.mailboxes
        }
        for mailbox in mailboxes { mailbox.send(element) }
    }

    package func finish() {
        state.withLock { $0.isFinished = true }
        for mailbox in subscribers { mailbox.finish() }
    }
}
