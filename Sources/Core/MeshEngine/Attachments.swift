package import MeshContent
import MeshMessaging
import MeshSession
import MeshTransport
package import MeshWire

/// Decides from the room's journals which content to fetch, serve and drop.
package final class Attachments {
    private struct Wait {
        let request: RequestID
        let content: ContentID
        /// The number of other holders to wait for, or `nil` for a load.
        var holders: Int?
        /// When a load fails unless a holder appears.
        var expiry: Instant?
    }

    /// The most bytes fetched without an explicit load.
    private static let prefetchLimit: UInt64 = 1_000_000_000
    private static let metadataLimit: UInt64 = 256 << 10

    package private(set) var receivedBytes: Int = 0
    private(set) var deadline: Instant?
    private var exchange: ContentExchange
    private var lane: ContentLane = ContentLane()
    /// The sessions that this node takes part in.
    private var sessions: [RoomSession] = []
    /// The indices in `sessions` that name each content, with its size unless it is metadata.
    private var uses: [ContentID: [(session: Int, size: UInt64?, recipients: [NodeID])]] = [:]
    private var kept: Set<SessionID> = []
    private var pins: [ContentID] = []
    /// Content that is fetched again only on request.
    private var failed: Set<ContentID> = []
    private var waits: [Wait] = []
    private var events: [AttachmentEvent] = []
    private var needsPoll: Bool = false

    init(seed: UInt64) { exchange = ContentExchange(seed: seed) }

    /// The content that is held or being fetched.
    package var known: Set<ContentID> { exchange.known }

    package func holding(_ content: ContentID) -> Holding { exchange.holding(content) }

    package func tree(of content: ContentID) -> ContentTree? { exchange.tree(of: content) }

    /// The number of connected nodes that hold all of a content.
    package func holderCount(of content: ContentID) -> Int { exchange.holders(of: content).count }

    func handle(_ command: AttachmentCommand, now: Instant) {
        needsPoll = true
        switch command {
        case .keep(let session): if kept.insert(session).inserted { prefetch(now: now) }
        case .pin(let content, let tree):
            pins.append(content)
            failed.remove(content)
            if holding(content) != .all { exchange.hold(content, tree) }
        case .unpin(let content):
            if let index = pins.firstIndex(of: content) { pins.remove(at: index) }
            dropUnused()
        case .load(let request, let content):
            guard uses[content] != nil else { return events.append(.finished(request, .removed)) }
            failed.remove(content)
            exchange.fetch(content, sizes: sizes(of: content), isUrgent: true, now: now)
            waits.append(Wait(request: request, content: content))
            reportProgress(of: content)
        case .fetch(let content, let mode):
            guard uses[content] != nil else { return }
            failed.remove(content)
            exchange.fetch(content, sizes: sizes(of: content), isUrgent: true, now: now)
            exchange.setMode(mode, of: content, now: now)
        case .resume(let content, let chunks): exchange.resume(content, with: chunks, now: now)
        case .evicted(let content, let chunk): exchange.evict(chunk, of: content, now: now)
        case .awaitHolders(let request, let content, let count):
            guard holding(content) == .all else {
                return events.append(.finished(request, .removed))
            }
            waits.append(Wait(request: request, content: content, holders: count))
        case .cancel(let request): waits.removeAll { $0.request == request }
        case .verified(let part, let verdict): exchange.verified(part, verdict, now: now)
        case .read(let content, let chunk, let peer, let bytes):
            exchange.read(content, chunk, for: peer, bytes: bytes)
        case .storageFailed(let content): drop(content, .storage)
        }
    }

    func update(_ room: RoomState?, changes: [RoomEvent], process: ProcessID, now: Instant) {
        var added: [ContentID] = []
        var joined: [NodeID] = []
        var isRelevant: Bool = room == nil
        for change in changes {
            switch change {
            case .attachmentAdded(_, let record):
                added += [record.entry.root, record.entry.metadataRoot]
            case .participantJoined(_, let other), .participantBack(_, let other),
                .participantReturned(_, let other):
                joined.append(other.process.nodeID)
            case .attachmentRemoved, .participantLeft, .sessionEnded, .optionsChanged: break
            default: continue
            }
            isRelevant = true
        }
        guard isRelevant else { return }
        let previous: [SessionID] = sessions.map(\.id)
        sessions = room?.sessions.filter { $0.participant(of: process) != nil } ?? []
        kept.subtract(previous.filter { id in !sessions.contains { $0.id == id } })
        uses = [:]
        for (index, session) in sessions.enumerated() {
            for record in session.journal {
                let entry: JournalEntry = record.entry
                uses[entry.root, default: []].append((index, entry.size, record.recipients))
                if entry.metadataRoot != .zero {
                    uses[entry.metadataRoot, default: []].append((index, nil, []))
                }
            }
        }
        dropUnused()
        // Content can outlive a participation, because another session or an upload still uses it.
        exchange.retract { audience(of: $0).contains($1) }
        if joined.contains(process.nodeID) { added = uses.keys.sorted() }
        for peer in joined { announce(to: peer) }
        for content in added where holding(content) != .none { announce(content) }
        prefetch(now: now)
        needsPoll = true
    }

    /// Forgets the exchange with a peer whose connection is new or has ended.
    func reset(_ peer: NodeID, isConnected: Bool, now: Instant) {
        needsPoll = true
        lane.drop(peer)
        exchange.disconnected(peer, now: now)
        if isConnected { exchange.connected(peer) }
    }

    /// Tells a peer which of the contents that it may have are here.
    func announce(to peer: NodeID) {
        needsPoll = true
        exchange.announce(uses.keys.sorted().filter { audience(of: $0).contains(peer) }, to: peer)
    }

    func receive(_ bytes: [UInt8], from peer: NodeID, now: Instant) {
        needsPoll = true
        receivedBytes &+= bytes.count
        exchange.receive(
            bytes,
            from: peer,
            isAllowed: { audience(of: $0).contains(peer) },
            now: now
        )
    }

    func windowOpened(_ peer: NodeID, endpoint: inout Endpoint, now: Instant) {
        needsPoll = true
        lane.drain(peer, endpoint: &endpoint, now: now)
    }

    func poll(endpoint: inout Endpoint, now: Instant, into output: EngineEvents) {
        if let deadline, deadline <= now {
            exchange.advance(to: now)
        } else if !needsPoll {
            return
        }
        repeat {
            for peer in lane.takeSent() { exchange.taken(by: peer) }
            let actions: [ContentExchange.Action] = exchange.takeActions()
            for action in actions { perform(action, endpoint: &endpoint, now: now) }
            needsPoll = !actions.isEmpty
        } while needsPoll
        waits = waits.compactMap { review($0, now: now) }
        deadline = waits.map(\.expiry).reduce(exchange.deadline, earliest)
        output.append(contentsOf: events.map(Event.attachment))
        events = []
    }

    func perform(_ action: ContentExchange.Action, endpoint: inout Endpoint, now: Instant) {
        switch action {
        case .send(let peer, let bytes, let isPart):
            lane.submit(
                ContentLane.Message(bytes: bytes, isPart: isPart),
                to: peer,
                endpoint: &endpoint,
                now: now
            )
        case .verify(let part): events.append(.verify(part))
        case .read(let content, let chunk, let peer):
            events.append(.read(content, chunk: chunk, for: peer))
        case .mapped(let content, let size): events.append(.allocate(content, size: size))
        case .failed(let content): drop(content, .badManifest)
        case .held(let content, _), .progress(let content): reportProgress(of: content)
        case .holders(let content):
            events.append(.holdersChanged(content, count: exchange.holders(of: content).count))
            reportProgress(of: content)
        case .announce(let content): announce(content)
        case .misbehaved: break
        }
    }

    /// Returns the updated wait, or `nil` if it has finished.
    private func review(_ wait: Wait, now: Instant) -> Wait? {
        var wait: Wait = wait
        if wait.holders.map({ exchange.holders(of: wait.content).count >= $0 })
            ?? (holding(wait.content) == .all)
        {
            events.append(.finished(wait.request, nil))
            return nil
        }
        let isBlocked: Bool = wait.holders == nil && !exchange.hasHolder(of: wait.content)
        wait.expiry = isBlocked ? wait.expiry ?? now + Limits.grace : nil
        guard let expiry = wait.expiry, expiry <= now else { return wait }
        let missing: Int = exchange.progress(of: wait.content).map { $0.chunks - $0.verified } ?? 0
        events.append(.finished(wait.request, .noHolder(missing: missing)))
        return nil
    }

    private func reportProgress(of content: ContentID) {
        for wait in waits where wait.content == content && wait.holders == nil {
            let total: UInt64 = sizes(of: content).maximum
            let isHeld: Bool = holding(content) == .all
            let verified = UInt64(
                (exchange.progress(of: content)?.verified ?? 0) * ContentLimits.chunkBytes
            )
            events.append(
                .progress(
                    wait.request,
                    done: isHeld ? total : min(verified, total),
                    total: total,
                    holders: exchange.holders(of: content).count,
                    isBlocked: !isHeld && !exchange.hasHolder(of: content)
                )
            )
        }
    }

    private func prefetch(now: Instant) {
        var budget: UInt64 = Self.prefetchLimit
        for session in sessions where kept.contains(session.id) {
            for entry in session.journal.map(\.entry)
            where entry.size <= min(budget, session.options.attachmentLimit) {
                budget -= entry.size
                for content in [entry.root, entry.metadataRoot]
                where content != .zero && !failed.contains(content) {
                    exchange.fetch(content, sizes: sizes(of: content), isUrgent: false, now: now)
                }
            }
        }
    }

    private func dropUnused() {
        for content in known.union(failed).sorted()
        where uses[content] == nil && !pins.contains(content) {
            drop(content, .removed)
            failed.remove(content)
        }
    }

    private func drop(_ content: ContentID, _ reason: AttachmentFailure) {
        exchange.drop(content)
        failed.insert(content)
        for wait in waits where wait.content == content {
            events.append(.finished(wait.request, reason))
        }
        waits.removeAll { $0.content == content }
        events.append(.discard(content))
    }

    private func sizes(of content: ContentID) -> ContentSizes {
        let sizes: [UInt64?] = uses[content]?.map(\.size) ?? []
        return ContentSizes(
            exact: sizes.compactMap(\.self),
            atMost: sizes.contains(nil) ? Self.metadataLimit : 0
        )
    }

    /// The nodes that may have the content.
    private func audience(of content: ContentID) -> [NodeID] {
        (uses[content] ?? []).flatMap { use in
            sessions[use.session].participants.map(\.process.nodeID).filter {
                use.recipients.isEmpty || use.recipients.contains($0)
            }
        }
    }

    private func announce(_ content: ContentID) {
        for peer in Set(audience(of: content)).sorted() { exchange.announce([content], to: peer) }
    }
}
