import MeshCrypto
import MeshWire

/// Takes each peer from its first keys to the end of its connection, and passes its packets on.
final class PeerTable {
    /// How long a gated peer may withhold its SETTINGS.
    private static let gateTimeout: Duration = .seconds(2)
    /// The unread bytes of all connections above which no window grows.
    private static let memoryLimit: UInt64 = 256 << 20

    let router: PathRouter
    /// Ends the handshake that renews a departing peer's keys.
    var cancelDial: (DialID, Instant) -> Void = { _, _ in }
    private let context: EndpointContext
    private let list: PeerList
    /// The keys that repeat a CLOSE while the peer goes on sending, oldest first.
    private var closing: [(keys: PairKeys, until: Instant)] = []
    /// The processes that may not know that their connection has ended.
    private var ended: [(peer: NodeID, incarnation: UInt64)] = []
    private var nextMemoryCheck: Instant = .distantPast

    init(_ context: EndpointContext) {
        self.context = context
        list = PeerList(context)
        router = PathRouter(context, peers: list)
    }

    var all: [Peer] { list.all }

    func peer(_ node: NodeID) -> Peer? { list.peer(node) }

    func connected(_ node: NodeID) -> Peer? {
        list.peer(node).flatMap { $0.isConnected ? $0 : nil }
    }

    /// Whether the room's secret is enough for this node to connect.
    func isAllowed(_ node: NodeID) -> Bool {
        context.admission.lists(node) || connected(node) != nil
    }

    /// Returns the peer that has proved itself, or `nil` if it is new and the room is full.
    func add(_ claim: Authentication, at path: NetworkPath, now: Instant) -> Peer? {
        if let known = peer(claim.nodeID) { return known }
        guard all.count < context.configuration.peersMaximum else { return nil }
        let peer = Peer(claim, on: path, context: context, now: now)
        list.insert(peer)
        return peer
    }

    /// Puts confirmed keys to use, on a new connection unless the same process is connected.
    func install(_ keys: PairKeys, in peer: Peer, now: Instant) {
        peer.confirm(keys, now: now)
        if peer.isConnected, peer.incarnation != keys.incarnation {
            sayClose(to: peer, .replaced, now: now)
            finishConnection(of: peer, .restarted, now: now)
        }
        if !peer.isConnected {
            for old in [peer.current, peer.previous] { peer.forget(old, now: now) }
            peer.resetConnection(now: now)
            let mark: UInt64? = ended.firstIndex { $0.peer == keys.peer }.map {
                ended.remove(at: $0).incarnation
            }
            peer.isGated =
                mark == keys.incarnation || peer.isGated && peer.incarnation == keys.incarnation
            (peer.incarnation, peer.paths) = (keys.incarnation, PathManager(keys.path, now: now))
            router.advertise(to: peer)
        }
        router.validated(keys.path, of: peer, now: now)
        peer.adopt(keys, now: now)
        if keys.mode != .member, keys.role == .initiator { peer.grant.isExpected = true }
        if keys.mode != .member, keys.role == .responder, let room = context.admission.room {
            peer.wake().sendEndpointFrame(.grant(Grant.encode(room)))
        }
        guard !peer.isGated else { return }
        guard peer.isConnected else { return connect(peer, by: keys) }
        let isRekey: Bool = !peer.isAway
        if isRekey { context.statistics.rekeys += 1 } else { peer.isAway = false }
        // An owner that dialed an address learns that it leads to a peer that it has.
        if !isRekey || keys.dial != nil { connect(peer, by: keys) }
    }

    private func connect(_ peer: Peer, by keys: PairKeys) {
        let connection = PeerConnection(
            peer: keys.peer,
            incarnation: keys.incarnation,
            mode: keys.mode,
            address: peer.address,
            isInitiator: keys.role == .initiator,
            resumed: exchange(&peer.isConnected, with: true),
            dial: keys.dial
        )
        context.events.append(.connected(connection))
    }

    // MARK: Packets in

    /// Takes a packet that opened under the keys of a finished handshake.
    func receive(
        _ content: RawSpan,
        _ number: UInt64,
        under keys: PairKeys,
        on path: NetworkPath,
        now: Instant
    ) {
        if let farewell = keys.farewell {
            guard farewell.repeats > 0 else { return }
            keys.farewell?.repeats -= 1
            context.send([farewell.frame], under: keys, on: farewell.path, now: now)
            return
        }
        guard let peer = keys.owner else { return }
        if !exchange(&keys.isConfirmed, with: true) { install(keys, in: peer, now: now) }
        peer.lastHeard = now
        if keys !== peer.current { peer.invalidateTimers() }
        // The peer still has these keys, so it has kept its connection through the silence.
        if peer.isAway, peer.current === keys || peer.previous === keys { peer.isAway = false }
        if path != peer.paths.current {
            router.learn(
                path,
                of: peer,
                byteCount: content.byteCount + Limits.sealOverheadBytes,
                now: now
            )
        }
        deliver(content, number, under: keys, to: peer, on: path, now: now)
    }

    /// Passes a packet to the connection.
    func deliver(
        _ content: RawSpan,
        _ number: UInt64,
        under keys: PairKeys,
        to peer: Peer,
        on path: NetworkPath,
        now: Instant
    ) {
        if content.first == Authentication.frameType {
            let proof: [UInt8] = content.extracting(droppingFirst: 1).extracting(
                first: Authentication.byteCount
            ).copied
            guard proof == keys.peerProof, !proof.isEmpty else { return violate(peer, now: now) }
        }
        guard !peer.isGated || passesGate(content, peer: peer, now: now) else { return }
        do {
            try peer.wakeForTraffic().receive(content, space: keys.space, number: number, now: now)
            {
                if !receive($0, from: peer, on: path, now: now) { violate(peer, now: now) }
            }
        } catch {
            violate(peer, now: now)
        }
    }

    /// A peer that has started a new connection sends SETTINGS; one that continues the old one is told to close.
    private func passesGate(_ content: RawSpan, peer: Peer, now: Instant) -> Bool {
        guard let keys = peer.current else { return false }
        var reader = ByteReader(content)
        // This node dials again while it waits, so the age of the keys alone might never reach the timeout.
        let since: Instant = min(keys.established, peer.firstIgnored ?? now)
        var (isNew, continues): (Bool, Bool) = (false, now - since > Self.gateTimeout)
        // The connection rejects a malformed frame once the gate is open.
        while reader.remaining > 0, let frame = try? Frame(reading: &reader) {
            switch frame {
            case .resume: continues = true
            case .settings: isNew = true
            case .close:
                end(peer, .lost, now: now)
                return false
            default: continue
            }
        }
        peer.firstIgnored = isNew ? nil : peer.firstIgnored ?? now
        if isNew {
            peer.isGated = false
            connect(peer, by: keys)
        } else if continues {
            close(peer, .superseded, now: now)
        }
        return isNew
    }

    /// Returns `false` if the peer must not send this frame.
    private func receive(
        _ frame: Frame,
        from peer: Peer,
        on path: NetworkPath,
        now: Instant
    ) -> Bool {
        switch frame {
        case .authentication(let proof): return peer.allKeys.contains { $0.peerProof == proof }
        case .grant(let bytes):
            if let known = peer.grant.bytes { return known == bytes }
            guard peer.grant.isExpected, let secret = try? Grant.decode(bytes.raw) else {
                return false
            }
            peer.grant.bytes = bytes
            context.events.append(.granted(secret, by: peer.nodeID))
        case .close(let reason, _): receiveClose(reason, from: peer, now: now)
        default: router.receive(frame, from: peer, on: path, now: now)
        }
        return true
    }

    /// Ends a connection, but not the handshake of a process that has replaced the sender.
    private func receiveClose(_ reason: CloseReason, from peer: Peer, now: Instant) {
        let sender: UInt64 = peer.incarnation
        guard peer.isConnected, peer.unconfirmed.contains(where: { $0.incarnation != sender })
        else {
            return end(peer, .closed(reason), now: now)
        }
        finishConnection(of: peer, .closed(reason), now: now)
        for keys in peer.allKeys where keys.incarnation == sender { peer.forget(keys, now: now) }
    }

    // MARK: Timers and packets out

    /// Runs the timers that are due, and calls `renew` for each peer that needs a handshake.
    @inline(__always)
    func advance(to now: Instant, renew: (Peer) -> Void) {
        while let first = closing.first, first.until <= now { dropOldestClosing(now: now) }
        list.forEachDue(at: now) { peer in
            guard peer.timersDue <= now else { return }
            if peer.needsMaintenance(at: now) {
                guard maintain(peer, now: now) else { return }
                if peer.maintainKeys(now: now) { renew(peer) }
            }
            peer.connection.advance(to: now)
            router.probePaths(of: peer, now: now)
        }
    }

    /// Ends a peer that has no handshake left or has been silent for too long; returns whether it has a connection.
    private func maintain(_ peer: Peer, now: Instant) -> Bool {
        peer.maintainUnconfirmed(now: now)
        guard peer.isConnected || peer.isGated else {
            if peer.unconfirmed.isEmpty { end(peer, .lost, now: now) }
            return false
        }
        guard now - peer.lastHeard >= context.configuration.transport.grace else { return true }
        disconnect(peer, .idle, as: .lost, now: now)
        return false
    }

    func poll(into batch: inout DatagramBatch, now: Instant) {
        if now >= nextMemoryCheck { limitMemory(now: now) }
        list.forEachDue(at: now) { $0.poll(into: &batch, now: now) }
    }

    /// Returns when ``advance(to:renew:)`` is due next.
    func schedule(now: Instant) -> Instant? {
        earliest(closing.first?.until, list.schedule(now: now))
    }

    private func limitMemory(now: Instant) {
        let held: UInt64 = all.reduce(0) { $0 &+ $1.connection.lanes.receiver.heldBytes }
        let mayGrow: Bool = held < Self.memoryLimit
        // The check visits every peer, so it is rare while the limit is far away.
        nextMemoryCheck = now + .milliseconds(held < Self.memoryLimit / 8 ? 100 : 10)
        for peer in all where peer.connection.lanes.receiver.windowsMayGrow != mayGrow {
            peer.wake().lanes.receiver.windowsMayGrow = mayGrow
        }
    }

    // MARK: Ending

    /// Sends what may leave at once, and then CLOSE.
    func close(_ peer: Peer, _ reason: CloseReason, text: String = "", now: Instant) {
        peer.buildIntoOutbox(now: now)
        var text: String = text
        while text.utf8.count > Frame.closeTextBytes { text.removeLast() }
        disconnect(peer, reason, text: text, as: .local(reason), now: now)
    }

    private func violate(_ peer: Peer, now: Instant) {
        guard self.peer(peer.nodeID) === peer else { return }
        context.statistics.violations += 1
        context.admission.penalize(peer.nodeID, now: now)
        context.events.append(.violation(peer.nodeID))
        disconnect(peer, .protocolError, as: .violation, now: now)
    }

    private func disconnect(
        _ peer: Peer,
        _ reason: CloseReason,
        text: String = "",
        as outcome: DisconnectReason,
        now: Instant
    ) {
        sayClose(to: peer, reason, text: text, now: now)
        ended =
            ended.filter { $0.peer != peer.nodeID }.suffix(2 * Limits.members - 1) + [
                (peer.nodeID, peer.incarnation)
            ]
        end(peer, outcome, now: now)
    }

    private func sayClose(to peer: Peer, _ reason: CloseReason, text: String = "", now: Instant) {
        guard let keys = peer.current else { return }
        peer.send([.close(reason, text: text)], on: peer.paths.current, now: now)
        if closing.count >= Limits.members { dropOldestClosing(now: now) }
        keys.farewell = (.close(reason, text: text), peer.paths.current, repeats: 2)
        closing.append((keys, now + .seconds(3)))
    }

    private func dropOldestClosing(now: Instant) {
        let keys: PairKeys = closing.removeFirst().keys
        keys.farewell = nil
        context.release(keys, now: now)
    }

    /// Removes a peer, wipes its keys and reports the end of its sends, its connection and its dial.
    private func end(_ peer: Peer, _ reason: DisconnectReason, now: Instant) {
        guard list.remove(peer) else { return }
        if let dial = peer.renewal { cancelDial(dial, now) }
        let waiting: DialID? =
            peer.isConnected ? nil : (peer.current ?? peer.unconfirmed.last)?.dial
        peer.releaseKeys(now: now)
        finishConnection(of: peer, reason, now: now)
        guard let waiting else { return }
        let failure: JoinFailure =
            if case .closed(let reason) = reason { JoinFailure(reason) } else { .unconfirmed }
        context.events.append(.dialFailed(waiting, failure))
    }

    private func finishConnection(of peer: Peer, _ reason: DisconnectReason, now: Instant) {
        peer.wake().abandon()
        if peer.isConnected {
            context.events.append(
                .disconnected(peer: peer.nodeID, incarnation: peer.incarnation, reason: reason)
            )
        }
        peer.resetConnection(now: now)
        (peer.isConnected, peer.isAway, peer.grant) = (false, false, (false, nil))
    }
}

extension JoinFailure {
    /// The failure of a dial whose responder closed at once.
    init(_ reason: CloseReason) { self = reason == .roomFull ? .roomFull : .refused(reason) }
}
