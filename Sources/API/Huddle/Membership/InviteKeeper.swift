import HuddleStorage
import MeshCrypto
package import MeshEngine
import MeshTransport
import MeshWire

/// Opens and closes invitations, and stores those that outlast the process.
package final class InviteKeeper {
    private let port: any EnginePort
    private let storage: RoomStorage
    /// Tells the engine, from the disk's thread, which revision of its links is durable.
    private let didStore: @Sendable (Int) -> Void

    init(port: any EnginePort, storage: RoomStorage) {
        self.port = port
        self.storage = storage
        didStore = port.callback { [weak port] in port?.handle(.invitesStored(revision: $0)) }
    }

    /// The open invitations, oldest first.
    package var all: [Invite] { port.invites.map(describe) }
    /// The spent invitations that still admit a guest whose join has failed.
    package var reserved: [Invite] { port.reservedInvites.map(describe) }
    /// The slots of the open invitations, sorted.
    package var openSlots: [UInt8] { port.invites.map(\.code.slot).sorted() }

    /// Opens an invitation; a node that stores its room also stores a link that `isLasting`.
    package func open(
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
            && port.process.kind != .temporary
        let event: Event? = await port.perform(cancellation: .ignored) {
            .openInvite($0, uses: uses, lifetime: lifetime, guests: guests, isLasting: isLasting)
        }
        switch event {
        case .inviteOpened(_, let invite)?:
            guard isLasting, let failure = await store() else { return describe(invite) }
            close(slot: Int(invite.code.slot))
            throw HuddleError(.roomFile, "cannot store the invitation: \(failure)")
        case .inviteRefused(_, let refusal)?: throw HuddleError(refusal)
        default: throw port.abandoned
        }
    }

    /// Closes the invitation in one slot, or all.
    func close(slot: Int? = nil) {
        port.handle(.closeInvites(slot: slot.map { UInt8(clamping: $0) }))
    }

    /// Closes an invitation, unless another one has its slot by now.
    func close(_ invite: Invite) {
        if (all + reserved).contains(where: { $0.code == invite.code }) { close(slot: invite.slot) }
    }

    /// Closes invitations, and returns once a restart cannot bring them back.
    package func revoke(slot: Int?) async throws(HuddleError) {
        close(slot: slot)
        // Outside a room, the file has the links of the room that the next start would resume.
        if port.lastingInvites == nil, slot == nil { deleteFile() }
        guard let failure = await store() else { return }
        throw HuddleError(
            .roomFile,
            "the invitation is closed, but a restart may open its link again: \(failure)",
            hint:
                "check the disk; the node keeps trying, and its status warns until that has worked"
        )
    }

    func load(of record: RoomRecord) -> [LastingInvites.Entry] {
        let stored: [LastingInvites.Entry] =
            storage.invites?.load(for: record.secret, warn: storage.note) ?? []
        guard storage.mayBeRestored, !stored.isEmpty else { return stored }
        storage.note(
            "this node's stored links have ended, because its files may be an older copy; run 'huddle invite' again"
        )
        return []
    }

    /// Stores the room's lasting invitations; outside a room, the file stays for the next start.
    func save() { if let invites = port.lastingInvites { save(invites) } }

    /// Saves them again if that has failed.
    package func repair() { if storage.invites?.failure != nil, !storage.isHung { save() } }

    func deleteFile() { save(nil) }

    private func save(_ invites: LastingInvites?) {
        guard let store = storage.invites else { return }
        storage.enqueue { [didStore] in
            guard store.save(invites), let invites, !invites.entries.isEmpty else { return }
            didStore(invites.revision)
        }
    }

    /// Waits until the invitations are stored, and returns why they are not.
    private func store() async -> String? {
        guard let store = storage.invites else { return nil }
        save()
        await storage.flush()
        return storage.isHung ? storage.failure : store.failure
    }

    /// Adds the addresses at which this node can be dialed.
    private func describe(_ invite: OpenInvite) -> Invite {
        let link: InviteLink = InviteLink(
            secret: invite.link.secret,
            isSingleUse: invite.link.isSingleUse,
            inviter: invite.link.inviter,
            addresses: port.addresses
        )
        return Invite(
            code: invite.hasCode ? invite.code.text : "",
            link: link.text,
            slot: Int(invite.code.slot),
            lifetime: invite.expires - port.turnInstant,
            uses: invite.usesLeft,
            isLasting: invite.isLasting
        )
    }
}

extension BurnReason {
    var explanation: String {
        switch self {
        case .guesses: "the invitation was closed after five wrong guesses"
        case .expired: "the invitation has expired"
        }
    }
}
