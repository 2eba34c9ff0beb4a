internal import MeshCrypto
package import MeshWire

extension Endpoint {
    /// Lets the timers that are due act.
    package mutating func advance(to now: Instant) {
        indices.expire(now: now)
        expireInvites(now: now)
        advanceDials(now: now)
        for entry in halfOpen {
            if let held = entry.held, held.until <= now { drop(entry, now: now) }
            if entry.touched + configuration.halfOpenLife <= now { drop(entry, now: now) }
        }
        for keys in refused {
            if keys.established + configuration.confirmationTimeout <= now {
                refused.removeAll { $0 === keys }
                release(keys, now: now)
            } else if keys.resend.fire(now: now) {
                sendProof(under: keys, now: now)
            }
        }
        while let first = closing.first, first.until <= now {
            closing.removeFirst()
            release(first.keys, now: now)
        }
        peerTable.forEachDue(at: now) { peer in
            guard peer.maintenanceDue > now || maintain(peer, now: now) else { return }
            peer.connection.advance(to: now)
            probePaths(of: peer, now: now)
            drain(peer, now: now)
        }
    }

    private mutating func advanceDials(now: Instant) {
        for dial in dials {
            if case .held(_, let until) = dial.phase {
                if until <= now { fail(dial, .unconfirmed, now: now) }
            } else if dial.resend.fire(now: now) {
                transmit(dial)
            } else if dial.resend.end <= now {
                fail(dial, timeoutFailure(of: dial), now: now)
            }
        }
    }

    /// Runs the timers of a peer's keys and of its silence, and returns whether it has a connection.
    private mutating func maintain(_ peer: Peer, now: Instant) -> Bool {
        for next in peer.unconfirmed {
            if next.established + configuration.confirmationTimeout <= now {
                // Its initiator never answered: nothing of it is left.
                forget(next, of: peer, now: now)
                if let id = next.dial { events.append(.dialFailed(id, .unconfirmed)) }
            } else if next.resend.fire(now: now) {
                sendProof(under: next, now: now)
            }
        }
        guard peer.isConnected || peer.isGated else {
            if peer.unconfirmed.isEmpty { end(peer, .lost, now: now) }
            return false
        }
        let silence = now - peer.lastHeard
        guard silence < configuration.transport.grace else {
            sayClose(to: peer, .idle, text: "", now: now)
            mark(peer.nodeID, peer.incarnation)
            end(peer, .lost, now: now)
            return false
        }
        if silence >= configuration.transport.idleTimeout { peer.isAway = true }
        retireKeys(of: peer, now: now)
        if wantsRenewal(peer, now: now) { renew(peer, now: now) }
        return true
    }

    private mutating func retireKeys(of peer: Peer, now: Instant) {
        if let previous = peer.previous, retirement(of: previous) <= now {
            forget(previous, of: peer, now: now)
        }
        // After a simultaneous open, the peer may lack our current keys and still be heard under
        // the previous ones. Dropping the current keys starts a new handshake.
        if let current = peer.current,
            current.box.traffic.stopInstant <= now
                || peer.lastHeard - max(current.lastOpened, current.established) > .seconds(3)
        {
            forget(current, of: peer, now: now)
        }
    }

    /// 10 s after the new keys were confirmed or its last packet came (`10-security.md` §6).
    private func retirement(of keys: PairKeys) -> Instant {
        min(
            max(keys.retires, keys.lastOpened + configuration.previousKeyLife),
            keys.box.traffic.stopInstant
        )
    }

    // MARK: Renewal

    private func wantsRenewal(_ peer: Peer, now: Instant) -> Bool {
        guard peer.renewal == nil, roomKeys != nil, let due = renewalInstant(of: peer, now: now)
        else { return false }
        return due <= now
    }

    /// When our own handshake with a peer is due; `nil` if none is.
    private func renewalInstant(of peer: Peer, now: Instant) -> Instant? {
        guard !peer.isAway, let current = peer.current else { return peer.nextAttempt }
        guard peer.unconfirmed.isEmpty else { return nil }
        guard current.box.traffic.wantsRekey(now: now) else {
            return max(
                peer.nextAttempt,
                current.box.traffic.rekeyInstant + ownStagger(for: peer)
            )
        }
        let since = peer.rekeyWanted ?? now
        peer.rekeyWanted = since
        if isUrgent(current, now: now) { return peer.nextAttempt }
        return max(peer.nextAttempt, since + ownStagger(for: peer))
    }

    /// The smaller identity begins; the larger only if that one does not.
    private func ownStagger(for peer: Peer) -> Duration {
        nodeID < peer.nodeID ? .zero : configuration.rekeyStagger
    }

    /// Whether three quarters of a pair's hard stop are used, or nothing more is sealed under it.
    private func isUrgent(_ keys: PairKeys, now: Instant) -> Bool {
        let limits = configuration.keyLimits ?? KeyLimits(keys.box.traffic.suite)
        let used = max(keys.box.traffic.sealing.counter, keys.box.traffic.opening.highest ?? 0)
        return used >= limits.hardPackets / 4 * 3 || keys.box.traffic.sealing.isSpent(now: now)
            || now >= keys.box.traffic.created + limits.hardAge * 0.75 + .seconds(10)
    }

    // MARK: Deadline

    /// How often lanes that have no key to seal with are looked at.
    private static var stuckInterval: Duration { .milliseconds(1) }

    /// When ``advance(to:)`` has something to do.
    func deadline(now: Instant) -> Instant? {
        var earliest: Instant?
        func note(_ instant: Instant?) {
            guard let instant else { return }
            earliest = min(earliest ?? instant, instant)
        }
        if !outbox.isEmpty { note(now) }
        note(invites.map(\.expires).min())
        for dial in dials { note(dial.deadline) }
        for entry in halfOpen {
            note(entry.held?.until ?? entry.touched + configuration.halfOpenLife)
        }
        for keys in refused {
            note(keys.resend.next ?? keys.established + configuration.confirmationTimeout)
        }
        for pair in closing { note(pair.until) }
        note(
            peerTable.forEachDue(at: now) { $0.due = deadline(of: $0, now: now) ?? .distantFuture }
        )
        return earliest
    }

    /// When a timer of one peer's rings next.
    private func deadline(of peer: Peer, now: Instant) -> Instant? {
        if peer.maintenanceDue <= now {
            peer.maintenanceDue = maintenanceDeadline(of: peer, now: now) ?? .distantFuture
        }
        guard peer.isConnected || peer.isGated else { return peer.maintenanceDue }
        // All that could leave has left: what is due all the same waits for a key to seal with.
        let lanes: Instant? = peer.connection.deadline(now: now).map {
            $0 <= now ? now + Self.stuckInterval : $0
        }
        return earliest(
            peer.maintenanceDue,
            earliest(lanes, peer.paths.deadline(peer.connection.health))
        )
    }

    private func maintenanceDeadline(of peer: Peer, now: Instant) -> Instant? {
        var earliest: Instant?
        func note(_ instant: Instant?) {
            guard let instant else { return }
            earliest = min(earliest ?? instant, instant)
        }
        for next in peer.unconfirmed {
            note(next.resend.next)
            note(next.established + configuration.confirmationTimeout)
        }
        guard peer.isConnected || peer.isGated else {
            // Nothing is left of it: ``advance(to:)`` ends it.
            return earliest ?? now + Self.stuckInterval
        }
        let transport = configuration.transport
        note(peer.lastHeard + (peer.isAway ? transport.grace : transport.idleTimeout))

        note(peer.previous.map { retirement(of: $0) })
        note(peer.current.map { $0.box.traffic.stopInstant })
        if peer.renewal == nil, roomKeys != nil { note(renewalInstant(of: peer, now: now)) }

        return earliest
    }
}
