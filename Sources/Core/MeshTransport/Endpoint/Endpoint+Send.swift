internal import MeshCrypto
package import MeshWire

extension Endpoint {
    /// Appends all datagrams that may leave now, and answers when to call ``advance(to:)`` next.
    ///
    /// Handshakes go first, then the peers in the order of their identities.
    package mutating func poll(now: Instant, into batch: inout DatagramBatch) -> Instant? {
        let entries = batch.entries.count
        let bytes = batch.storage.count
        flushOutbox(into: &batch, now: now)
        if now >= nextMemoryCheck { boundMemory(now: now) }
        peerTable.forEachDue(at: now) { peer in
            skipPacketNumber(to: peer)
            let isDirect: Bool = peer.address.relayed == nil
            peer.connection.rateLimit = isDirect ? .infinity : Peer.relayRate
            if isDirect {
                build(peer, into: &batch, now: now)
            } else {
                buildIntoOutbox(peer, now: now)
            }
            drain(peer, now: now)
        }
        flushOutbox(into: &batch, now: now)
        statistics.sent &+= UInt64(batch.entries.count - entries)
        statistics.sentBytes &+= UInt64(batch.storage.count - bytes)
        return deadline(now: now)
    }

    /// Now and then leaves a number unused; a peer that acknowledges it is lying (RFC 9000 section 21.4).
    private mutating func skipPacketNumber(to peer: Peer) {
        guard let keys = peer.current else { return }
        let number: UInt64 = keys.box.traffic.sealing.counter
        guard number >= keys.nextSkip else { return }
        keys.nextSkip = number + 256 + chance.next() % 2048
        keys.box.traffic.sealing.skip(to: number + 1)
        peer.connection.markUnsent(space: keys.space, number: number)
    }

    /// All connections of a node hold so much at most, 256 MiB (`20-transport.md` §2).
    private static var memoryMaximum: UInt64 { 256 << 20 }

    /// Lets no window grow while the peers' unread bytes fill the node's memory.
    private mutating func boundMemory(now: Instant) {
        nextMemoryCheck = now + .milliseconds(10)
        let held = peerTable.reduce(UInt64(0)) { $0 &+ $1.connection.receiveWindow.held }
        let mayGrow = held < Self.memoryMaximum
        for peer in peerTable where peer.connection.windowsMayGrow != mayGrow {
            peer.connection.windowsMayGrow = mayGrow
        }
    }

    private mutating func flushOutbox(into batch: inout DatagramBatch, now: Instant) {
        guard !outbox.isEmpty else { return }
        sealRelayed(now: now)
        for (path, bytes) in outbox {
            batch.append(bytes, to: .address(path.remote), from: path.local)
        }
        outbox.removeAll(keepingCapacity: true)
    }

    /// Replaces each datagram for a relayed peer by one for its relay.
    private mutating func sealRelayed(now: Instant) {
        for (path, bytes) in exchange(&outbox, with: []) {
            if let (relay, peer) = path.remote.relayed {
                sendRelayed(bytes, via: relay, to: peer, from: nodeID.words.0, now: now)
            } else {
                outbox.append((path, bytes))
            }
        }
    }

    private mutating func buildIntoOutbox(_ peer: Peer, now: Instant) {
        var batch: DatagramBatch = DatagramBatch()
        build(peer, into: &batch, now: now)
        outbox += batch.entries.map { (peer.paths.current, batch.bytes(of: $0)) }
    }

    /// The packets a peer's lanes want to send: acknowledgments under *previous*, all under *current*.
    private func build(_ peer: Peer, into batch: inout DatagramBatch, now: Instant) {
        if let keys = peer.previous { build(peer, under: keys, into: &batch, now: now) }
        if let keys = peer.current { build(peer, under: keys, into: &batch, now: now) }
    }

    private func build(
        _ peer: Peer,
        under keys: PairKeys,
        into batch: inout DatagramBatch,
        now: Instant
    ) {
        let wantsRekey: Bool = Self.build(
            from: &peer.connection,
            space: keys.space,
            under: &keys.box.traffic,
            on: peer.paths.current,
            into: &batch,
            now: now
        )
        if wantsRekey { peer.invalidateTimers() }
    }

    /// Appends all packets that may leave, and returns whether the keys are due for renewal.
    private static func build(
        from connection: inout Connection,
        space: UInt32,
        under keys: inout TrafficKeys,
        on path: NetworkPath,
        into batch: inout DatagramBatch,
        now: Instant
    ) -> Bool {
        var isSealed: Bool = true
        while isSealed, !keys.sealing.isSpent(now: now) {
            batch.append(to: .address(path.remote), from: path.local) { buffer in
                let start = buffer.count
                DataHeader.append(receiverIndex: keys.remoteIndex, to: &buffer)
                let number: UInt64 = keys.sealing.counter
                isSealed =
                    connection.build(space: space, number: number, into: &buffer, now: now)
                    && (try? keys.sealing.seal(from: start, in: &buffer, now: now)) != nil
                if !isSealed { buffer.removeLast(buffer.count - start) }
            }
        }
        return keys.wantsRekey(now: now)
    }

    /// One packet of the endpoint's own frames, padded to a multiple of 16 if it is small.
    mutating func sendFrames(
        _ frames: [Frame],
        under keys: PairKeys,
        on path: NetworkPath,
        now: Instant
    ) {
        var bytes: [UInt8] = []
        DataHeader.append(receiverIndex: keys.box.traffic.remoteIndex, to: &bytes)
        for frame in frames { frame.encode(into: &bytes) }
        while bytes.count < 1024, !bytes.count.isMultiple(of: 16) {
            Frame.padding.encode(into: &bytes)
        }
        let number = keys.box.traffic.sealing.counter
        guard (try? keys.box.traffic.sealing.seal(from: 0, in: &bytes, now: now)) != nil else {
            return
        }
        outbox.append((path, bytes))
        // Before the pair is adopted its numbers are noted all at once.
        if keys.isConfirmed, let peer = peer(keys.peer),
            peer.allKeys.contains(where: { $0 === keys })
        {
            peer.connection.skip(space: keys.space, number: number)
            if path != peer.paths.current {
                peer.connection.excludeFromLoss(space: keys.space, number: number)
            }
        }
    }

    /// Our AUTH as the responder, with the refusal behind it if there is one.
    mutating func sendProof(under keys: PairKeys, now: Instant) {
        var frames: [Frame] = [.authentication(keys.proof)]
        if let reason = keys.refusal { frames.append(.close(reason, text: "")) }
        sendFrames(frames, under: keys, on: keys.path, now: now)
    }

    /// Says CLOSE under the current keys, which stay a while to say it again.
    mutating func sayClose(to peer: Peer, _ reason: CloseReason, text: String, now: Instant) {
        guard let keys = peer.current else { return }
        sendFrames([.close(reason, text: text)], under: keys, on: peer.paths.current, now: now)
        if closing.count >= Limits.members { expire(closing.removeFirst(), now: now) }
        closing.append(
            ClosingPair(
                keys: keys,
                path: peer.paths.current,
                reason: reason,
                text: text,
                remaining: 2,
                until: now + .seconds(3)
            )
        )
    }

    private mutating func expire(_ pair: ClosingPair, now: Instant) {
        release(pair.keys, now: now)
    }

    /// Ends the connection to a peer; its open sends end with `peerLost`, then `disconnected` comes.
    ///
    /// What the lanes may send at once still leaves before the CLOSE. A text above 128 bytes is cut.
    package mutating func close(
        _ peer: NodeID,
        reason: CloseReason,
        text: String = "",
        now: Instant
    ) {
        guard let found = self.peer(peer) else { return }
        buildIntoOutbox(found, now: now)
        var text = text
        while text.utf8.count > Frame.closeTextBytes { text.removeLast() }
        sayClose(to: found, reason, text: text, now: now)
        mark(peer, found.incarnation)
        end(found, .local(reason), now: now)
    }

    /// Ends every connection, as ``close(_:reason:text:now:)`` does.
    package mutating func closeAll(reason: CloseReason, text: String = "", now: Instant) {
        // A relay must still be connected when the last datagrams through it are sealed.
        for peer in peerTable where !peer.isDirect {
            close(peer.nodeID, reason: reason, text: text, now: now)
        }
        sealRelayed(now: now)
        for peer in peerTable { close(peer.nodeID, reason: reason, text: text, now: now) }
    }
}
