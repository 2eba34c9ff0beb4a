package import Huddle
import MeshCrypto
import MeshNet
import MeshWire

/// The response to `messages.publish`, and the `undelivered` event.
package struct PublishReceipt: Codable, Sendable {
    package struct Recipient: Codable, Sendable {
        package let name: String
        package let fingerprint: String
        package var outcome: Publication.Receipt.Outcome
        /// The number of messages that it has confirmed.
        package var count: Int
    }

    package let recipients: [Recipient]
    /// In the event, the `id` of the request.
    var request: JSON?

    init(_ receipts: [Publication.Receipt], request: JSON? = .none) {
        self.request = request
        recipients = receipts.map {
            Recipient(
                name: $0.node.displayName($0.name),
                fingerprint: $0.node.fingerprint,
                outcome: $0.outcome,
                count: $0.count
            )
        }
    }
}

/// Sends the messages of one client in order, and stops reading from it while they wait for their readers.
actor Publisher: LoopActor {
    private struct Entry {
        let tag: RequestTag
        let confirmation: Confirmation
        let isAddressed: Bool
        /// Its share of `waitingBytes`; zero once the node has accepted it.
        var bytes: Int
        var isAnswered: Bool = false
        /// The node's number for it, once it is sent.
        var publication: UInt64?
    }

    /// The most that may wait for acceptance before the client is held back.
    private static let waitingLimit: Int = 1 << 20

    nonisolated let loop: EventLoop
    private let client: Client
    private let node: Node
    private let names: NameService
    private let sessionService: SessionService
    private var entries: [Int: Entry] = [:]
    private var lastNumber: Int = 0
    private var sessions: [String: Session] = [:]
    private var (waitingBytes, unanswered): (Int, Int) = (0, 0)
    private var (isPaused, isClosed): (Bool, Bool) = (false, false)

    init(for client: Client, node: Node, names: NameService, sessions: SessionService) {
        (self.client, self.node, self.names, sessionService) = (client, node, names, sessions)
        loop = node.loop
    }

    func publish(_ request: MessageRequest.Publish, tag: RequestTag) {
        let bytes: Int = request.publication.payloads.reduce(0) { $0 + $1.count + 64 }
        lastNumber += 1
        entries[lastNumber] = Entry(
            tag: tag,
            confirmation: request.confirmation,
            isAddressed: request.to != nil,
            bytes: bytes
        )
        (waitingBytes, unanswered) = (waitingBytes + bytes, unanswered + 1)
        let keys: [NodeID]? = request.to?.compactMap(NodeID.init(fingerprint:))
        if keys?.count == request.to?.count,
            let session = sessions[request.session], session.isJoined
        {
            send(request.publication, number: lastNumber, in: session, to: keys)
        } else {
            client.runInOrder { [lastNumber] in
                await self.resolveAndSend(request, number: lastNumber)
            }
        }
        updatePause()
    }

    /// Withdraws what still waits for acceptance, so that clients that have gone hold no memory.
    func close() {
        isClosed = true
        for entry in entries.values where entry.bytes > 0 {
            if let number = entry.publication { withdrawIfWaiting(number) }
        }
    }

    private func withdrawIfWaiting(_ publication: UInt64) {
        Task {
            // Acceptance is reported at the end of the node's turn.
            await loop.sleep(for: .milliseconds(10))
            guard entries.values.contains(where: { $0.publication == publication && $0.bytes > 0 })
            else { return }
            await Publication.withdraw(publication, on: node)
        }
    }

    /// Sends a request whose session must be joined first, or whose recipients are given by name.
    private func resolveAndSend(_ request: MessageRequest.Publish, number: Int) async {
        do {
            let session: Session = try await session(request.session)
            var keys: [NodeID]? = request.to.map { _ in [] }
            for name in request.to ?? [] { keys?.append(try await names.peer(name)) }
            send(request.publication, number: number, in: session, to: keys)
        } catch {
            fail(number, ControlFailure(describing: error))
        }
    }

    private func session(_ name: String) async throws -> Session {
        if let known = sessions[name], known.isJoined { return known }
        let session: Session = try await sessionService.joinForMessages(name)
        sessions = sessions.filter(\.value.isJoined)
        sessions[name] = session
        return session
    }

    private func send(_ given: Publication, number: Int, in session: Session, to keys: [NodeID]?) {
        var publication: Publication = given
        publication.recipients = keys
        let sent: UInt64 = node.assumeIsolated { [publication] node in
            publication.send(in: session, on: node) { event in
                self.assumeIsolated { $0.handle(event, of: number) }
            }
        }
        entries[number]?.publication = sent
        if isClosed { withdrawIfWaiting(sent) }
    }

    private func handle(_ event: Publication.Event, of number: Int) {
        guard let entry = entries[number] else { return }
        switch event {
        case .refused(let error): return fail(number, ControlFailure(describing: error))
        case .accepted:
            waitingBytes -= entry.bytes
            entries[number]?.bytes = 0
            if entry.confirmation == .accepted { answer(number, .response(entry.tag, nil)) }
        case .answered(let receipts):
            // A member that was asked for by name is worth waiting for.
            if !entry.isAddressed, !entry.isAnswered {
                answer(number, .response(entry.tag, PublishReceipt(receipts)))
            }
        case .finished(let receipts):
            let failed: [Publication.Receipt] = receipts.filter {
                $0.outcome == .failed || $0.outcome == .noSubscriber && entry.isAddressed
            }
            if !entry.isAnswered {
                let body: PublishReceipt? =
                    entry.confirmation == .accepted ? nil : PublishReceipt(receipts)
                answer(number, .response(entry.tag, body))
            } else if !failed.isEmpty {
                client.link.send(
                    .event(.undelivered, PublishReceipt(failed, request: entry.tag.id))
                )
            }
            waitingBytes -= entries.removeValue(forKey: number)?.bytes ?? 0
        }
        updatePause()
    }

    private func fail(_ number: Int, _ failure: ControlFailure) {
        guard let entry = entries[number] else { return }
        if entry.isAnswered {
            let event: JSON = .record([
                "request": entry.tag.id, "recipients": [], "error": JSON(encoding: failure),
            ])
            client.link.send(.event(.undelivered, event))
        }
        answer(number, .failure(entry.tag, failure))
        (waitingBytes, entries[number]) = (waitingBytes - entry.bytes, nil)
        updatePause()
    }

    private func answer(_ number: Int, _ output: ClientOutput) {
        guard entries[number]?.isAnswered == false else { return }
        entries[number]?.isAnswered = true
        unanswered -= 1
        client.link.send(output)
    }

    private func updatePause() {
        assert(waitingBytes >= 0 && unanswered >= 0)
        let isFull: Bool =
            waitingBytes > Self.waitingLimit || unanswered >= ControlMessage.pendingMaximum
        if exchange(&isPaused, with: isFull) != isFull {
            client.assumeIsolated { $0.set(.publishing, isFull) }
        }
    }
}
