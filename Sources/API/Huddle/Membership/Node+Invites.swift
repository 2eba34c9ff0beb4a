import HuddleStorage
import MeshCrypto
package import MeshEngine
import MeshNet
import MeshTransport
import MeshWire

// Opens and closes invitations, and stores those that outlast the process.
extension Node {
    /// Opens an invitation; a node that stores its room also stores a link that `isLasting`.
    package func invite(
        uses: Int,
        lifetime: Duration?,
        for guests: GuestKind = .member,
        isLasting wantsLasting: Bool = false
    ) async throws(HuddleError) -> Invite {
        guard Invite.useLimits.contains(uses), lifetime.map(Invite.lifetimeLimits.contains) != false
        else {
            throw HuddleError(
                .refused,
                "an invitation must have 1 to 1000 uses, and last from 1 s to 30 days"
            )
        }
        let isLasting: Bool =
            wantsLasting && guests != .program && storage.invites != nil
            && driver.engine.process.kind != .temporary
        let event: Event? = await perform(cancellation: .ignored) {
            .openInvite($0, uses: uses, lifetime: lifetime, guests: guests, isLasting: isLasting)
        }
        switch event {
        case .inviteOpened(_, let invite)?:
            guard isLasting, let failure = await storeInvites() else { return describe(invite) }
            closeInvites(slot: Int(invite.code.slot))
            throw HuddleError(.roomFile, "cannot store the invitation: \(failure)")
        case .inviteRefused(_, let refusal)?: throw HuddleError(refusal)
        default: throw abandoned
        }
    }

    package var invites: [Invite] { driver.engine.invites.map(describe) }

    package var reservedInvites: [Invite] { driver.engine.reservedInvites.map(describe) }

    package func closeInvites(slot: Int? = nil) {
        handle(.closeInvites(slot: slot.map { UInt8(clamping: $0) }))
    }

    /// Closes invitations, and returns once a restart cannot bring them back.
    package func revokeInvites(slot: Int?) async throws(HuddleError) {
        closeInvites(slot: slot)
        // Outside a room, the file has the links of the room that the next start would resume.
        if driver.engine.lastingInvites == nil, slot == nil { save(invites: nil) }
        guard let failure = await storeInvites() else { return }
        throw HuddleError(
            .roomFile,
            "the invitation is closed, but a restart may open its link again: \(failure)",
            hint:
                "check the disk; the node keeps trying, and its status warns until that has worked"
        )
    }

    func loadInvites(of record: RoomRecord) -> [LastingInvites.Entry] {
        let stored: [LastingInvites.Entry] =
            storage.invites?.load(for: record.secret, warn: storage.note) ?? []
        guard storage.mayBeRestored, !stored.isEmpty else { return stored }
        storage.note(
            "this node's stored links have ended, because its files may be an older copy; run 'huddle invite' again"
        )
        return []
    }

    /// Stores the room's lasting invitations; outside a room, the file stays for the next start.
    func saveInvites() {
        if let invites = driver.engine.lastingInvites { save(invites: invites) }
    }

    func save(invites: LastingInvites?) {
        guard let store = storage.invites else { return }
        storage.enqueue { [weak self, loop] in
            guard store.save(invites), let invites, !invites.entries.isEmpty else { return }
            loop.execute { [weak self] in
                self?.assumeIsolated { $0.handle(.invitesStored(revision: invites.revision)) }
            }
        }
    }

    /// Waits until the invitations are stored, and returns why they are not.
    private func storeInvites() async -> String? {
        guard let store = storage.invites else { return nil }
        saveInvites()
        await storage.flush()
        return storage.isHung ? storage.failure : store.failure
    }

    /// Adds the addresses at which this node can be dialed.
    private func describe(_ invite: OpenInvite) -> Invite {
        let link: InviteLink = InviteLink(
            secret: invite.link.secret,
            isSingleUse: invite.link.isSingleUse,
            inviter: invite.link.inviter,
            addresses: driver.network.host?.advertised(port: port)
                ?? [
                    driver.network.socket.simulatedAddress
                        ?? SocketAddress(127, 0, 0, 1, port: port)
                ]
        )
        return Invite(
            code: invite.hasCode ? invite.code.text : "",
            link: link.text,
            slot: Int(invite.code.slot),
            lifetime: invite.expires - loop.turnInstant,
            uses: invite.usesLeft,
            isLasting: invite.isLasting
        )
    }
}
