import Huddle
import HuddleClient
import MeshCrypto
import MeshNet
import MeshWire

/// Sends the messages of one client in order, and stops reading from it while they wait for their readers.
actor Publisher: LoopActor {
    private struct Entry {
        let tag: RequestTag
        /// Without its payloads.
        let request: MessageRequest.Publish
        /// Its share of `waitingBytes`; zero once the node has accepted it.
        var bytes: Int
        var isAnswered: Bool = false
        /// The recipients whose final outcome has been reported.
        var decided: [NodeID] = []
        /// Its session and the node's number for it, once it is sent.
        var sent: (session: Session, number: UInt64)?
        /// Its way to the readers on this node, if there are any.
        var local: LocalDelivery?

        var isAddressed: Bool { request.to != nil }
        /// The number of the call that it makes.
        var call: UInt64? { request.replyTimeout.map { _ in request.publication.call } }
        var channel: String { request.publication.channel }
        var postID: Int? { request.isPost ? tag.id?.whole.map(Int.init) : nil }

        /// Returns whether an outcome is no reason to respond to a post.
        func expects(_ receipt: Publication.Receipt) -> Bool {
            isAddressed ? receipt.outcome == .received : receipt.outcome != .failed
        }
    }

    /// The most that may wait for acceptance before the client is held back.
    private static let waitingLimit: Int = 1 << 20
    private static let floodLimit: Int = 16 << 10

    nonisolated let loop: EventLoop
    private let client: Client
    private let node: Node
    private let names: NameService
    private let sessions: SessionService
    private let gaps: GapService
    private let bus: LocalBus
    private let calls: PendingCalls
    private let directory: ChannelDirectory
    private let posts: PostCounter
    private var entries: [Int: Entry] = [:]
    private var lastNumber: Int = 0
    /// The sessions that this client has named.
    private var known: [String: Session] = [:]
    /// Whether each member had a subscriber when it last answered, on the channel that was used last.
    private var readers: (channel: String, members: [NodeID: Bool]) = ("", [:])
    /// The members that went off the list during a join, as absent ones can in a merge.
    ///
    /// They still get an outcome for the requests that have waited behind that join, which are read next.
    private var delisted: (members: [NodeID], until: Instant)?
    private var (waitingBytes, unanswered): (Int, Int) = (0, 0)
    private var (isPaused, isClosed): (Bool, Bool) = (false, false)

    init(for client: Client, services: Services) {
        self.client = client
        node = services.node
        loop = services.node.loop
        names = services.names
        sessions = services.sessions
        gaps = services.gaps
        bus = services.bus
        calls = services.calls
        directory = services.directory
        posts = PostCounter(link: client.link, on: services.node.loop)
    }

    func publish(_ request: MessageRequest.Publish, tag: RequestTag) {
        guard let timeout = request.replyTimeout else { return enqueue(request, tag: tag) }
        guard let number = calls.assumeIsolated({ $0.begin(tag, of: client, timeout: timeout) })
        else { return }
        var call: MessageRequest.Publish = request
        call.publication.call = number
        enqueue(call, tag: tag)
    }

    private func enqueue(_ request: MessageRequest.Publish, tag: RequestTag) {
        let bytes: Int = request.publication.payloads.reduce(0) { $0 + $1.count + 64 }
        var options: MessageRequest.Publish = request
        options.publication.payloads = []
        lastNumber += 1
        let entry: Entry = Entry(tag: tag, request: options, bytes: bytes)
        entries[lastNumber] = entry
        if let id = entry.postID {
            posts.assumeIsolated { [publication = request.publication] in
                $0.begin(id, messages: publication.payloads.count, isAwaited: publication.isAwaited)
            }
        }
        (waitingBytes, unanswered) = (waitingBytes + bytes, unanswered + 1)
        let keys: [NodeID]? = request.to?.compactMap(NodeID.init(fingerprint:))
        if keys == [node.id], request.publication.channel == MessageRequest.replyChannel {
            replyLocally(request.publication, number: lastNumber)
        } else if keys?.count == request.to?.count, let session = known[request.session],
            !shouldLearnReaders(before: request.publication),
            sessions.leases.assumeIsolated({ $0.retain(session) })
        {
            send(request.publication, number: lastNumber, in: session, to: keys)
        } else {
            let members: [NodeID] = node.assumeIsolated { $0.read(\.stay.members.all).map(\.node) }
            client.runInOrder { [lastNumber] in
                await self.resolveAndSend(request, number: lastNumber, members: members)
            }
        }
        updatePause()
    }

    /// Whether to wait a round trip, rather than send much to members that may not read it.
    private func shouldLearnReaders(before publication: Publication) -> Bool {
        publication.payloads.reduce(0) { $0 + $1.count } > Self.floodLimit
            && node.assumeIsolated { $0.read(\.stay.publisher.hasUnknownReaders) }
    }

    /// Withdraws what still waits for acceptance, so that clients that have gone hold no memory.
    func close() {
        isClosed = true
        calls.assumeIsolated { $0.close(for: client) }
        posts.assumeIsolated { $0.close() }
        for (_, entry) in entries.sorted(by: { $0.key < $1.key }) where entry.bytes > 0 {
            if let number = entry.sent?.number { withdrawIfWaiting(number) }
        }
    }

    private func withdrawIfWaiting(_ publication: UInt64) {
        Task {
            // Acceptance is reported at the end of the node's turn.
            await loop.sleep(for: .milliseconds(10))
            guard
                let entry = entries.values.first(where: {
                    $0.sent?.number == publication && $0.bytes > 0
                })
            else { return }
            await entry.local?.withdraw()
            await node.read { $0.stay.publisher.withdraw(publication) }
        }
    }

    /// Sends a request whose session must be joined first, or whose recipients must be looked up.
    private func resolveAndSend(
        _ request: MessageRequest.Publish,
        number: Int,
        members: [NodeID]
    ) async {
        do {
            _ = try await node.requireRoom()
            var keys: [NodeID]? = request.to.map { _ in [] }
            // A caller that has left since is no error of the subscriber that replies.
            let isReply: Bool = request.publication.channel == MessageRequest.replyChannel
            for name in request.to ?? [] {
                if isReply, let key = NodeID(fingerprint: name) {
                    keys?.append(key)
                } else {
                    keys?.append(try await names.peer(name))
                }
            }
            let session: Session = try await sessions.acquire(request.session) { _ in }.session
            if shouldLearnReaders(before: request.publication) {
                await node.perform { await $0.stay.publisher.learnReaders() }
            }
            known = known.filter(\.value.isJoined)
            known[request.session] = session
            let listed: [NodeID] = await node.read(\.stay.members.all).map(\.node)
            let gone: [NodeID] = members.filter { !listed.contains($0) }
            if !gone.isEmpty { delisted = (gone, loop.now + .seconds(1)) }
            send(request.publication, number: number, in: session, to: keys)
        } catch {
            fail(number, ControlFailure(describing: error))
        }
    }

    private func send(_ given: Publication, number: Int, in session: Session, to keys: [NodeID]?) {
        var publication: Publication = given
        publication.recipients = keys
        if let delisted, loop.now < delisted.until { publication.formerMembers = delisted.members }
        if keys == nil, given.mode == .reliable {
            gaps.assumeIsolated { $0.noteBroadcast(in: session, on: given.channel) }
        }
        directory.assumeIsolated { $0.count(given, in: session.id) }
        let local: LocalDelivery? = deliverLocally(publication, number: number, in: session)
        let sent: UInt64 = node.assumeIsolated { [publication] node in
            publication.send(in: session, on: node) { event in
                guard let local else { return self.assumeIsolated { $0.handle(event, of: number) } }
                local.assumeIsolated { $0.forward(event) }
            }
        }
        entries[number]?.sent = (session, sent)
        entries[number]?.local = local
        if isClosed { withdrawIfWaiting(sent) }
    }

    private func replyLocally(_ reply: Publication, number: Int) {
        let own: Participant? = node.assumeIsolated { node in
            node.room.flatMap { $0.shared.localParticipant(on: node) }
        }
        guard let own else { return handle(.refused(.sessionInvalidated), of: number) }
        calls.assumeIsolated { $0.receive(Message.local(reply, from: own)[0]) }
        handle(.finished([]), of: number)
    }

    private func deliverLocally(
        _ publication: Publication,
        number: Int,
        in session: Session
    ) -> LocalDelivery? {
        let inboxes: [LocalInbox] = bus.assumeIsolated {
            $0.inboxes(for: publication, in: session, from: client)
        }
        guard !inboxes.isEmpty,
            let sender = node.assumeIsolated({ session.localParticipant(on: $0) })
        else { return nil }
        let delivery: LocalDelivery = LocalDelivery(
            of: publication,
            from: sender,
            to: inboxes,
            on: loop
        ) { event in
            self.assumeIsolated { $0.handle(event, of: number) }
        }
        delivery.assumeIsolated { $0.start(publication) }
        return delivery
    }

    private func handle(_ event: Publication.Event, of number: Int) {
        guard let entry = entries[number] else { return }
        switch event {
        case .refused(let error): return fail(number, ControlFailure(describing: error))
        case .accepted:
            waitingBytes -= entry.bytes
            entries[number]?.bytes = 0
            if entry.request.confirmation == .accepted { succeed(number, receipts: nil) }
        case .answered(let receipts):
            guard entry.isAnswered || maySkipSilentMembers(receipts, of: entry) else { break }
            report(receipts, of: number)
        case .finished(let receipts):
            report(receipts, of: number)
            remove(number)
        }
        updatePause()
    }

    /// Whether to respond although some members are silent.
    ///
    /// A member that was asked for by name is worth waiting for, and so is what may be the only reader.
    private func maySkipSilentMembers(_ receipts: [Publication.Receipt], of entry: Entry) -> Bool {
        guard !entry.isAddressed else { return false }
        guard !receipts.contains(where: { $0.outcome == .received }) else { return true }
        // Without any answer, this node may be the one that is cut off.
        guard receipts.contains(where: { $0.outcome == .noSubscriber }) else { return false }
        let members: [NodeID: Bool] = readers.channel == entry.channel ? readers.members : [:]
        return !receipts.contains {
            $0.outcome == .pending && members[$0.node] ?? !entry.request.wantsReceipts
        }
    }

    private func record(_ receipts: [Publication.Receipt], of entry: Entry) {
        guard let session = entry.sent?.session else { return }
        if readers.channel != entry.channel || readers.members.count > 2 * Limits.members {
            readers = (entry.channel, [:])
        }
        for receipt in receipts {
            switch receipt.outcome {
            case .received, .noSubscriber:
                readers.members[receipt.node] = receipt.outcome == .received
            case .failed:
                gaps.assumeIsolated {
                    $0.noteLoss(at: receipt.node, in: session.id, on: entry.channel)
                }
            case .pending: break
            }
        }
    }

    /// Responds if that has not happened, and otherwise sends the outcomes that are new.
    private func report(_ outcomes: [Publication.Receipt], of number: Int) {
        guard let entry = entries[number] else { return }
        let all: [Publication.Receipt] = outcomes.map(named)
        let isInResponse: Bool = !entry.isAnswered && entry.request.confirmation != .accepted
        if let call = entry.call { calls.assumeIsolated { $0.review(call, receipts: all) } }
        succeed(number, receipts: isInResponse ? all : nil)
        guard entry.request.publication.mode == .reliable else { return }
        let receipts: [Publication.Receipt] = all.filter {
            $0.outcome != .pending && !entry.decided.contains($0.node)
        }
        entries[number]?.decided += receipts.map(\.node)
        record(receipts, of: entry)
        guard !isInResponse, entry.call == nil else { return }
        let isComplete: Bool = entry.request.wantsReceipts
        let reported: [Publication.Receipt] = receipts.filter {
            isComplete || $0.outcome == .failed || $0.outcome == .noSubscriber && entry.isAddressed
        }
        guard !reported.isEmpty else { return }
        let event: PublishReceipt = PublishReceipt(reported, request: entry.tag.id)
        client.link.send(.event(isComplete ? .receipt : .undelivered, event))
    }

    /// The room does not list a member that has stopped, so only the name service knows its name.
    private func named(_ receipt: Publication.Receipt) -> Publication.Receipt {
        guard receipt.name.isEmpty else { return receipt }
        return Publication.Receipt(
            node: receipt.node,
            name: names.assumeIsolated { $0.lastName(of: receipt.node) },
            outcome: receipt.outcome,
            count: receipt.count
        )
    }

    private func fail(_ number: Int, _ failure: ControlFailure) {
        guard let entry = entries[number] else { return }
        if let call = entry.call {
            var uncertain: ControlFailure = failure
            if entry.sent != nil { uncertain.mayTakeEffect = true }
            calls.assumeIsolated { [uncertain] in $0.fail(call, uncertain) }
        } else if entry.isAnswered {
            let event: JSON = .record([
                "request": entry.tag.id, "recipients": [], "error": JSON(encoding: failure),
            ])
            client.link.send(.event(.undelivered, event))
        }
        answer(number, .failure(entry.tag, failure))
        remove(number)
        updatePause()
    }

    private func remove(_ number: Int) {
        guard let entry = entries.removeValue(forKey: number) else { return }
        waitingBytes -= entry.bytes
        if entry.postID != nil { posts.assumeIsolated { $0.settle() } }
        if let session = entry.sent?.session {
            sessions.leases.assumeIsolated { $0.release(session) }
        }
    }

    private func succeed(_ number: Int, receipts: [Publication.Receipt]?) {
        guard let entry = entries[number] else { return }
        let isSilent: Bool = entry.request.isPost && receipts?.allSatisfy(entry.expects) != false
        answer(number, isSilent ? nil : .response(entry.tag, receipts.map { PublishReceipt($0) }))
    }

    private func answer(_ number: Int, _ output: @autoclosure () -> ClientOutput?) {
        guard let entry = entries[number], !entry.isAnswered else { return }
        entries[number]?.isAnswered = true
        unanswered -= 1
        if entry.call == nil, let output = output() { client.link.send(output) }
        if let id = entry.postID { posts.assumeIsolated { $0.answer(id) } }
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
