package import MeshCrypto
package import MeshWire

/// One process's end of all its connections: handshakes, keys, admission and lanes.
///
/// Pass datagrams to ``receive(_:from:to:now:)``, and take every ``nextEvent()``. After any calls, run
/// ``advance(to:)`` and ``poll(now:into:)``, send the batch, and wait for the deadline. Time and randomness
/// are passed in, so the same inputs give the same bytes.
///
/// One Noise pattern serves three modes, which differ only in the pre-shared key: the room's secret for
/// a member, a link's secret, or the result of CPace for a code.
package struct Endpoint: ~Copyable {
    package private(set) var process: ProcessID

    /// Never replaced, but Swift 6.3 cannot compile a change through a `let` here for the thread sanitizer.
    private(set) var context: EndpointContext
    let table: PeerTable
    let responder: Responder
    let dialer: Dialer
    /// The buffer into which packets are opened.
    private var plaintext: [UInt8] = []

    /// Creates an endpoint without a room; `seed` is for randomness that need not be secret.
    package init(
        configuration: EndpointConfiguration = EndpointConfiguration(),
        identity: Identity,
        incarnation: UInt64,
        secrets: any SecretSource,
        hardwareAES: Bool,
        seed: UInt64,
        now: Instant
    ) {
        let best: Suite = configuration.offersAEGIS ? .aegis256 : .aes256GCM
        let capabilities: Capabilities =
            hardwareAES && !configuration.prefersChaCha ? best.required : []
        let node = LocalNode(
            identity: identity,
            capabilities: capabilities,
            incarnation: incarnation
        )
        process = Self.process(identity.nodeID, incarnation)
        context = EndpointContext(configuration, node: node, secrets: secrets, seed: seed)
        table = PeerTable(context)
        dialer = Dialer(context, peers: table)
        responder = Responder(context, peers: table, dialer: dialer, now: now)
        table.cancelDial = { [weak dialer] in dialer?.cancel($0, now: $1) }
    }

    package var nodeID: NodeID { process.nodeID }
    package var statistics: EndpointStatistics { context.statistics }
    package var hasEvents: Bool { !context.events.isEmpty }

    /// Takes the oldest event; events wait without a limit, so take all after each datagram or timer.
    package mutating func nextEvent() -> EndpointEvent? { context.events.next() }

    /// Whether the oldest event is a message on a channel above `channel`.
    package mutating func isMessageNext(above channel: ChannelNumber) -> Bool {
        context.events.isMessageNext(above: channel)
    }

    /// Takes the oldest event, which must be a message, at less cost than ``nextEvent()``.
    package mutating func takeMessage() -> PeerMessage { context.events.removeMessage() }

    /// Continues as a new process of the same identity; all connections must be closed.
    package mutating func beginLife(incarnation: UInt64) {
        context.node.incarnation = incarnation
        process = Self.process(nodeID, incarnation)
    }

    private static func process(_ node: NodeID, _ incarnation: UInt64) -> ProcessID {
        ProcessID(
            nodeID: node,
            incarnation: incarnation,
            tag: Hash.processTag(node, incarnation: incarnation)
        )
    }

    // MARK: Datagrams and timers

    /// Takes a handshake or data datagram; an invalid one is counted in ``statistics`` and not answered.
    package mutating func receive(
        _ datagram: RawSpan,
        from remote: SocketAddress,
        to local: SocketAddress? = nil,
        now: Instant
    ) {
        let source: NetworkPath = NetworkPath(remote, from: local)
        context.statistics.received += 1
        context.statistics.receivedBytes &+= UInt64(datagram.byteCount)
        context.indices.expire(now: now)
        switch datagram.first.flatMap(MessageType.init) {
        case .data: receiveData(datagram, on: source, now: now)
        case .hello: responder.receiveHello(datagram, from: source, now: now)
        case .retry: dialer.receiveRetry(datagram, from: source, now: now)
        case .first: responder.receiveFirst(datagram, from: source, now: now)
        case .second: dialer.receiveSecond(datagram, from: source, now: now)
        case .third: responder.receiveThird(datagram, from: source, now: now)
        case .beacon, .inviteBeacon, .probe, .introduction, .lobby, nil:
            context.statistics.malformed += 1
        }
        while remote.relayed == nil, let (bytes, source) = table.router.takeRelayed() {
            receive(bytes.raw, from: source, now: now)
        }
    }

    private mutating func receiveData(_ datagram: RawSpan, on path: NetworkPath, now: Instant) {
        guard let header = DataHeader(datagram) else { return context.statistics.malformed += 1 }
        if let keys = context.indices.keys(at: header.receiverIndex) {
            guard let count = open(datagram, with: keys.box, now: now) else { return }
            keys.lastOpened = now
            table.receive(
                plaintext.raw.extracting(0..<count),
                header.counter,
                under: keys,
                on: path,
                now: now
            )
        } else if case .dial(let dial)? = context.indices[header.receiverIndex],
            let box = dial.traffic
        {
            guard let count = open(datagram, with: box, now: now) else { return }
            dialer.receiveProof(
                plaintext.raw.extracting(0..<count),
                number: header.counter,
                of: dial,
                now: now
            )
        } else {
            context.statistics.unknownIndex += 1
        }
    }

    private mutating func open(_ datagram: RawSpan, with box: KeyBox, now: Instant) -> Int? {
        switch box.traffic.opening.open(datagram, into: &plaintext, now: now) {
        case .packet(let byteCount): return byteCount
        case .replay: context.statistics.replayedData += 1
        case .forged: context.statistics.forgedData += 1
        case .exhausted: context.statistics.exhaustedData += 1
        }
        return nil
    }

    /// Returns the peer whose keys a data packet names, without authenticating the packet.
    package func sender(of datagram: RawSpan) -> NodeID? {
        guard let header = DataHeader(datagram),
            case .keys(let keys)? = context.indices[header.receiverIndex]
        else { return nil }
        return keys.peer
    }

    /// Returns the peer to which a data packet that begins with `quote` was sent under its current keys.
    ///
    /// Only somebody on the path knows the index in that header, and it changes with each handshake.
    package func recipient(of quote: RawSpan, at address: SocketAddress) -> NodeID? {
        guard let index = DataHeader(quote)?.receiverIndex else { return nil }
        return table.all.first {
            $0.isConnected && $0.address == address && $0.current?.box.traffic.remoteIndex == index
        }?.nodeID
    }

    /// Returns the frames of a data packet for a capture, and changes nothing.
    package func inspect(_ datagram: RawSpan, isOutgoing: Bool) -> [UInt8]? {
        guard let index = DataHeader(datagram)?.receiverIndex else { return nil }
        guard isOutgoing else {
            guard case .keys(let keys)? = context.indices[index] else { return nil }
            return keys.box.traffic.opening.inspect(datagram)
        }
        let keys: PairKeys? = table.all.flatMap(\.allKeys).first {
            $0.box.traffic.remoteIndex == index
        }
        return keys?.box.traffic.sealing.inspect(datagram)
    }

    /// Runs the timers that are due.
    package mutating func advance(to now: Instant) {
        context.indices.expire(now: now)
        if !dialer.isIdle || responder.deadline <= now {
            responder.expireInvitations(now: now)
            dialer.advance(to: now)
            responder.advance(to: now)
        }
        table.advance(to: now) { dialer.renew($0, now: now) }
    }

    /// Appends the datagrams that may leave, handshakes first, and returns when ``advance(to:)`` is due.
    package mutating func poll(now: Instant, into batch: inout DatagramBatch) -> Instant? {
        let (entries, bytes): (Int, Int) = (batch.entries.count, batch.storage.count)
        if !context.outbox.isEmpty { flushOutbox(into: &batch, now: now) }
        table.poll(into: &batch, now: now)
        if !context.outbox.isEmpty { flushOutbox(into: &batch, now: now) }
        context.statistics.sent &+= UInt64(batch.entries.count - entries)
        context.statistics.sentBytes &+= UInt64(batch.storage.count - bytes)
        let due: Instant? = table.schedule(now: now)
        let handshakes: Instant = min(
            dialer.isIdle ? .never : dialer.deadline ?? .never,
            responder.deadline
        )
        return handshakes == .never ? due : earliest(due, handshakes)
    }

    private func flushOutbox(into batch: inout DatagramBatch, now: Instant) {
        table.router.sealRelayed(now: now)
        for (path, bytes) in exchange(&context.outbox, with: []) {
            batch.append(bytes, to: .address(path.remote), from: path.local)
        }
    }

    // MARK: Admission

    /// Sets the room whose members may connect; connections stay, and open invitations end.
    package mutating func setRoom(_ secret: RoomSecret?, fallback: RoomSecret? = nil, now: Instant)
    {
        guard context.admission.setRoom(secret, fallback: fallback) else { return }
        // Without a room no keys are renewed.
        for peer in table.all { peer.invalidateTimers() }
        closeInvites(now: now)
    }

    /// Sets who may connect as a member; if `isOpen`, everybody with the room's secret.
    ///
    /// Any other process is held for two seconds in case a later call adds it. A revoked one is told so.
    /// A refusal that does not cover this node's `credential` is taken to be out of date.
    package mutating func setRoster(
        _ allowed: Set<NodeID>,
        revoked: [NodeID: Revocation] = [:],
        credential: Credential? = nil,
        isOpen: Bool,
        now: Instant
    ) {
        context.admission.setRoster(allowed, revoked: revoked, isOpen: isOpen)
        context.admission.credential = credential
        responder.releaseHeld(now: now)
        dialer.releaseHeld(now: now)
    }

    /// Keeps the identity and the room's keys out of swap, and returns whether all keys are locked.
    package func lockSecrets() -> Bool {
        [
            context.admission.lockSecrets(), context.node.identity.lockMemory(),
            context.slab.isLocked,
        ].allSatisfy(\.self)
    }

    /// What discovery announces; it includes the invitations that are reserved for their guests.
    package var openInvites: [InviteAnnouncement] { responder.invitations.open.map(\.announcement) }

    /// The invitations that have uses left, with their secrets.
    package var inviteDetails: [OpenInvite] {
        responder.invitations.open.filter { !$0.isUsedUp }.map(\.summary)
    }

    /// The invitations that are used up, but still admit a guest that has not arrived.
    package var reservedInvites: [OpenInvite] {
        responder.invitations.open.filter(\.isUsedUp).map(\.summary)
    }

    /// Ends a guest's right to use its invitation again, because it has arrived.
    package mutating func confirmGuest(_ guest: NodeID, now: Instant) {
        responder.updateInvitations(now: now) { $0.confirm(guest) }
    }

    /// Opens an invitation: a code and a link that together admit `uses` guests.
    package mutating func openInvite(
        uses: Int = 1,
        lifetime: Duration? = nil,
        isLasting: Bool = false,
        now: Instant
    ) throws(InviteError) -> OpenInvite {
        try responder.updateInvitations(now: now) { invitations in
            Result { () throws(InviteError) in
                try invitations.add(uses: uses, lifetime: lifetime, isLasting: isLasting, now: now)
            }
        }.get()
    }

    /// The links that outlast this process, and a number that grows with each change of them.
    package var lastingLinks: (links: [LastingLink], revision: Int) {
        (responder.invitations.lastingLinks, responder.invitations.revision)
    }

    /// Lets in the guests that have waited for this revision of ``lastingLinks`` to be stored.
    package mutating func didStoreLinks(revision: Int, now: Instant) {
        responder.updateInvitations(now: now) { $0.didStore(revision: revision) }
        responder.releaseHeld(now: now)
    }

    /// Opens the link of an earlier process again, without its code.
    package mutating func restore(_ link: LastingLink, now: Instant) {
        responder.updateInvitations(now: now) { $0.restore(link, now: now) }
    }

    /// Suspends the lasting and reusable invitations that are open, for as long as this node is cut off.
    package mutating func setCutOff(_ isCutOff: Bool, now: Instant) {
        guard isCutOff != responder.invitations.isCutOff else { return }
        responder.updateInvitations(now: now) { $0.setCutOff(isCutOff) }
    }

    /// Ends the invitation in `slot`, or else all.
    package mutating func closeInvites(slot: UInt8? = nil, now: Instant) {
        responder.updateInvitations(now: now) { $0.close(slot: slot) }
    }

    // MARK: Connecting and closing

    /// Starts a handshake, which ends with `connected` or `dialFailed`.
    ///
    /// A connected member that was heard recently is not dialed, and there is no event. A second dial of a
    /// member at one address returns the first. `isLimited` means that only a beacon names the address.
    @discardableResult
    package mutating func dial(
        _ target: DialTarget,
        isLimited: Bool = false,
        now: Instant
    ) -> DialID {
        dialer.dial(target, isLimited: isLimited, now: now)
    }

    /// Whether a dial that has not failed got any response.
    package func isAnswered(_ id: DialID) -> Bool { dialer.isAnswered(id) }

    /// Ends a dial without an event.
    package mutating func cancelDial(_ dial: DialID, now: Instant) { dialer.cancel(dial, now: now) }

    /// Forgets the tries spent on a code, because a person has typed it again.
    package mutating func allowTries(of code: InviteCode) { dialer.allowTries(of: code) }

    /// Ends a connection; its open sends end with `peerLost`, and `disconnected` follows.
    package mutating func close(
        _ peer: NodeID,
        reason: CloseReason,
        text: String = "",
        now: Instant
    ) {
        if let peer = table.peer(peer) { table.close(peer, reason, text: text, now: now) }
    }

    /// Ends every connection, and without events every handshake, which must not finish in another room.
    package mutating func closeAll(reason: CloseReason, text: String = "", now: Instant) {
        dialer.cancelAll(now: now)
        responder.dropAll(now: now)
        // A relay must still be connected when the last datagrams through it are sealed.
        for peer in table.all where !peer.isDirect {
            table.close(peer, reason, text: text, now: now)
        }
        table.router.sealRelayed(now: now)
        for peer in table.all { table.close(peer, reason, text: text, now: now) }
    }

    // MARK: Paths

    /// Sets the addresses that peers are told; `lost` are the IP addresses that this host no longer has.
    package mutating func setAddresses(_ own: [SocketAddress], lost: [SocketAddress], now: Instant)
    {
        table.router.setAddresses(own, lost: lost, now: now)
    }

    /// Counts a discovery datagram toward the amplification limit of its source.
    package mutating func credit(_ byteCount: Int, to source: SocketAddress) {
        context.amplification.received(byteCount, from: source)
    }

    /// Records that a beacon of a connected peer came from `address`.
    package mutating func addCandidate(_ address: SocketAddress, for peer: NodeID, now: Instant) {
        guard let peer = table.peer(peer), !peer.paths.contains(address) else { return }
        peer.paths.learn(NetworkPath(address), now: now)
    }

    /// The address in use for a peer unless it is relayed, followed by those that the peer reported.
    package func addresses(of peer: NodeID) -> [SocketAddress] {
        guard let peer = table.peer(peer) else { return [] }
        return [peer.address].filter { $0.relayed == nil }
            + peer.paths.advertised.filter { $0 != peer.address }
    }

    /// The connected peer that is, or else may be, at `address`.
    package func node(at address: SocketAddress) -> NodeID? {
        table.all.first { $0.isConnected && $0.address == address }?.nodeID
            ?? table.all.first { $0.isConnected && $0.paths.contains(address) }?.nodeID
    }

    /// The peers that this node can relay for, or that can relay for it.
    package func directPeers(now: Instant) -> [NodeID] { table.router.directPeers(now: now) }

    // MARK: Connected peers

    package func address(of peer: NodeID) -> SocketAddress? { table.connected(peer)?.address }
    package func lastHeard(of peer: NodeID) -> Instant? { table.connected(peer)?.lastHeard }
    package func suite(of peer: NodeID) -> Suite? {
        table.connected(peer)?.current?.box.traffic.suite
    }
    package func statistics(of peer: NodeID) -> TransportStatistics? {
        table.connected(peer)?.connection.statistics
    }
    package func datagramBytes(to peer: NodeID) -> Int? {
        table.connected(peer)?.connection.datagramBytes
    }
    package func bytesReceived(from peer: NodeID) -> UInt64 {
        table.connected(peer)?.connection.received.bytes ?? 0
    }

    /// Visits the connected peers whose last packet arrived at or after `start`, in order of identity.
    package func forEachPeer(heardSince start: Instant, _ body: (NodeID, Instant) -> Void) {
        let list: [Peer] = table.all
        let peers: Span<Peer> = list.span
        for index in peers.indices where peers[index].lastHeard >= start {
            if peers[index].isConnected { body(peers[index].nodeID, peers[index].lastHeard) }
        }
    }

    /// The incarnation of a process that has proved itself, even if it is not connected yet.
    package func incarnation(of peer: NodeID) -> UInt64? {
        table.peer(peer)?.allKeys.first?.incarnation
    }

    /// The smoothed round-trip time to the peer plus four deviations, once it is measured.
    ///
    /// It is capped by the latest sample, so that it falls as soon as a delay ends.
    package func roundTripTimeout(to peer: NodeID) -> Duration? {
        guard let time = table.connected(peer)?.connection.recovery.roundTrip, time.hasSample
        else { return nil }
        return min(time.smoothed + time.variation * 4, time.latest * 4).duration
    }

    // MARK: Lanes

    package mutating func openChannel(
        to peer: NodeID,
        name: [UInt8],
        class: TrafficClass
    ) throws(LaneError) -> ChannelNumber {
        guard let found = table.connected(peer) else { throw .notConnected(peer) }
        do { return try found.wake().openChannel(name: name, class: `class`) } catch {
            throw .refused(error)
        }
    }

    /// Whether a channel can be closed without losing a message or a `latest` value.
    package func isSettled(_ channel: ChannelNumber, to peer: NodeID) -> Bool {
        table.connected(peer)?.connection.lanes.isSettled(channel) ?? true
    }

    /// Closes a channel after the messages that were sent on it.
    package mutating func closeChannel(_ channel: ChannelNumber, to peer: NodeID, now: Instant) {
        table.connected(peer)?.wake().closeChannel(channel)
    }

    /// Queues `message` and `trailer` as one message for the next poll; recipients can share the first part.
    package mutating func send(
        trailer: ShortBytes = ShortBytes(),
        _ message: [UInt8],
        on channel: ChannelNumber,
        to peer: NodeID,
        options: SendOptions = .reliable,
        now: Instant
    ) throws(LaneError) -> SendToken {
        guard let found = table.connected(peer) else { throw .notConnected(peer) }
        if options.lane == .fast || options.expires != nil { found.wake() }
        do {
            return try found.wakeForTraffic().send(
                trailer: trailer,
                message,
                on: channel,
                options: options,
                now: now
            )
        } catch {
            throw .refused(error)
        }
    }

    /// Withdraws a message, unless the peer has all of it.
    package mutating func cancel(_ token: SendToken, to peer: NodeID, now: Instant) {
        table.connected(peer)?.wake().cancel(token)
    }

    /// Measures the link to a peer, unless other traffic has done so since `instant`.
    package mutating func ping(_ peer: NodeID, ifIdleSince instant: Instant) {
        table.connected(peer)?.wake().ping(ifIdleSince: instant)
    }

    /// Queues a datagram without retransmission; returns `false` if the peer is not connected or it is too large.
    @discardableResult
    package mutating func sendControl(
        machine: ControlProtocol,
        _ bytes: [UInt8],
        to peer: NodeID
    ) -> Bool {
        table.connected(peer)?.wake().sendControl(machine: machine, bytes) ?? false
    }
}
