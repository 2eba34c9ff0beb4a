import Huddle
import HuddleClient
import MeshNet
import MeshWire

/// Writes one subscription's messages and notices to its client, and passes the client's confirmations back.
actor SubscriptionOutput: LoopActor {
    /// About so many bytes are written at a time.
    static let chunkBytes: Int = 128 << 10

    nonisolated let loop: EventLoop
    private let number: Int
    private let request: MessageRequest.Source
    private let client: Client
    private var unacknowledged: UnconfirmedMessages = UnconfirmedMessages()
    private var newest: NewestMessages?
    /// The fast messages of a prefix that wait for the socket; a peer could fill any number of channels' queues.
    private var overflow: NewestMessages = NewestMessages(limit: 16_384)
    /// Writes ``newest`` or ``overflow``, while that has messages.
    private var writer: Task<Void, Never>?
    private let acknowledgments: Broadcast<Void> = Broadcast(capacity: 1)
    /// Whether no reliable message has followed the last `gap`.
    private var isInGap: Bool = false
    private var isClosed: Bool = false

    private var link: any ClientLink { client.link }

    init(number: Int, request: MessageRequest.Source, client: Client) {
        self.number = number
        self.request = request
        self.client = client
        loop = client.loop
        newest = request.newest.map(NewestMessages.init)
    }

    /// Waits until the sources may take more messages; returns `false` if the subscription has ended.
    func waitForSpace(on mode: DeliveryMode = .reliable) async -> Bool {
        if newest == nil, mode == .reliable || !request.selector.isPrefix { await waitForSocket() }
        return !isClosed
    }

    /// Sends messages of one lane, and calls `confirm` as the client acknowledges them, or else when its socket has them.
    func send(
        _ messages: [Message],
        areAwaited: Bool,
        confirm: @escaping @Sendable (Int) -> Void
    ) async {
        guard let first = messages.first else { return }
        guard newest == nil else {
            newest?.append(messages)
            writer = writer ?? Task { await writeNewest() }
            return confirm(messages.count)
        }
        // A fast message holds no sender back, and its queue may drop it at any time.
        let isHeld: Bool = first.mode == .reliable
        if !isHeld { confirm(messages.count) }
        if !isHeld, request.selector.isPrefix, !link.isDrained || writer != nil {
            overflow.append(messages)
            writer = writer ?? Task { await writeOverflow() }
            return
        }
        write(messages, areAwaited: areAwaited) { if isHeld { confirm($0) } }
        guard isHeld, !request.acknowledges else { return }
        if !link.isDrained { await client.waitUntilDrained() }
        if !link.isOver { confirm(messages.count) }
    }

    /// Takes the client's confirmation; returns `false` if it has not had so many messages.
    func acknowledge(_ count: Int) -> Bool {
        guard request.acknowledges else { return true }
        defer { if writer != nil { acknowledgments.send(()) } }
        return unacknowledged.confirm(count)
    }

    func announceGap() {
        guard !isClosed, !exchange(&isInGap, with: true) else { return }
        link.send(.event(.gap, ["subscription": number]))
    }

    /// Returns when the client has been sent every message that it will get.
    func flush() async { await writer?.value }

    func close() {
        isClosed = true
        acknowledgments.finish()
    }

    private func waitForSocket() async {
        while !link.isDrained, !isClosed { await client.waitUntilDrained() }
    }

    private func write(_ messages: [Message], areAwaited: Bool, confirm: @escaping (Int) -> Void) {
        // No suspension may come between this and the write, or a `gap` sent then would hide the next one.
        if isInGap, messages.contains(where: { $0.mode == .reliable }) { isInGap = false }
        let heading: MessageHeading = MessageHeading(
            subscription: number,
            isAwaited: areAwaited && request.acknowledges,
            namesChannel: request.selector.isPrefix,
            isBatched: request.isBatched
        )
        link.send(.messages(messages, heading))
        if request.acknowledges { unacknowledged.append(messages.count, confirm: confirm) }
    }

    private func writeOverflow() async {
        defer { writer = nil }
        while !overflow.isEmpty {
            await waitForSocket()
            guard !isClosed else { return }
            write(overflow.take(bytes: Self.chunkBytes).messages, areAwaited: false) { _ in }
        }
    }

    /// Keeps the messages here until the client has finished the last ones, because the socket cannot drop any.
    private func writeNewest() async {
        defer { writer = nil }
        var changes: MailboxSequence<Void>.Iterator = acknowledgments.subscribe()
            .makeAsyncIterator()
        while !isClosed, newest?.isEmpty == false {
            while !unacknowledged.isEmpty, await changes.next(isolation: self) != nil {}
            await waitForSocket()
            guard !isClosed, let (messages, skipped) = newest?.take(bytes: Self.chunkBytes) else {
                return
            }
            if skipped > 0 {
                link.send(.event(.skipped, ["subscription": number, "count": skipped]))
            }
            if messages.count > 1 { write(messages.dropLast(), areAwaited: false) { _ in } }
            write(messages.suffix(1), areAwaited: true) { _ in }
        }
    }
}
