import Huddle
import MeshEngine
import MeshNet
import MeshWire

/// Opens invitations, and tells the subscribers how each one ends.
actor InviteService: LoopActor {
    nonisolated let loop: EventLoop
    private let node: Node
    private let events: EventBus
    private let tasks: BackgroundTasks
    private var ledger: InviteLedger = InviteLedger()

    init(node: Node, events: EventBus, tasks: BackgroundTasks) {
        (self.node, self.events, self.tasks, loop) = (node, events, tasks, node.loop)
    }

    /// An invitation with an explicit `lifetime` keeps its link across restarts.
    func open(uses: Int, lifetime: Duration?, for guests: GuestKind) async throws -> InviteInfo {
        _ = try await node.requireRoom()
        let invite: Invite = try await node.perform {
            try await $0.invites.open(
                uses: uses,
                lifetime: lifetime ?? .seconds(600),
                for: guests,
                isLasting: lifetime != nil
            )
        }
        ledger.noteOpened(invite.slot, uses: uses)
        return describe(invite)
    }

    func list() async -> InviteList {
        let open: [InviteInfo] = await node.read(\.invites.all).map(describe)
        let reserved: [InviteInfo] = await node.read(\.invites.reserved).map(describe)
        return InviteList(invites: open, reserved: reserved.isEmpty ? nil : reserved)
    }

    func noteUse(of slot: Int, by guest: NodeID) async {
        ledger.noteUsed(slot)
        await tasks.run { [node, events] in
            // A guest's name follows its admission.
            for _ in 0..<40 where await node.read({ $0.stay.members.name(of: guest) }).isEmpty {
                await node.sleep(for: .milliseconds(50))
            }
            let name: String = guest.displayName(
                await node.read { $0.stay.members.name(of: guest) }
            )
            await events.publish(.inviteUsed, InviteEvent(slot: slot, name: name), on: .invites)
        }
    }

    func noteEnd(of slot: Int, _ reason: String) async {
        ledger.noteEnded(slot)
        await events.publish(.inviteBurned, InviteEvent(slot: slot, reason: reason), on: .invites)
    }

    /// Announces the invitations that were revoked, or closed by the removal of a member.
    func announceClosed() async {
        let open: [Int] = await node.read(\.invites.openSlots).map(Int.init)
        guard await !node.isStopped else { return }
        for slot in ledger.removeClosed(open: open) {
            await noteEnd(of: slot, "the invitation was revoked, or a member was removed")
        }
    }

    func noteDeparture(_ reason: String) async {
        for slot in ledger.removeAll() {
            await noteEnd(of: slot, "the invitation was closed: \(reason)")
        }
    }

    private func describe(_ invite: Invite) -> InviteInfo {
        InviteInfo(
            code: invite.code,
            link: invite.link,
            slot: invite.slot,
            secondsLeft: invite.lifetime.components.seconds,
            usesLeft: invite.uses,
            interfaces: node.configuration.interfaces?.sorted(),
            isLasting: invite.isLasting ? true : nil
        )
    }
}
