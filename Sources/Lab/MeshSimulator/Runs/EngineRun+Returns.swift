import MeshConsensus
import MeshCrypto
import MeshEngine
import MeshSession
import MeshTransport
import MeshWire

// Members that leave for good or are removed, and are invited again.
extension EngineRun {
    /// Leaves the room for good; a node with a disk may keep its state for a later invitation.
    func beginQuit(_ index: Int) throws(Violation) {
        guard records[index] != nil, !world.nodes[index].isPaused else { return }
        // The others refuse the node from now on, even if it crashes before it has left.
        outcasts.insert(index)
        if let process = world.nodes[index].process { votes.noteResignation(of: process.process) }
        returning.willQuit(life(index), from: world.nodes[index].process?.status.view)
        try leave(index)
    }

    /// Lets a member invite a node that is out of the room, which joins with a new process.
    func beginInvitation(of index: Int, by author: Int) throws(Violation) {
        guard records[index] == nil, !returning.isJoining(life(index)),
            !world.nodes[index].isPaused,
            !world.nodes[author].isPaused, !leavers.contains(author),
            world.nodes[author].process?.role == .member
                || world.nodes[author].process?.role == .leader,
            let room = records[author]?.secret.room
        else { return }
        let invite: UInt64 = takeRequest(author, .control)
        try perform(.openInvite(invite), on: author)
        guard case .inviteOpened(_, let open)? = answers[invite] else { return }
        try restart(index)
        returning.willJoin(life(index), invitedBy: author)
        if !hasRemovals { outcasts.remove(index) }
        let stored: [RoomID] = try cluster.storedState(of: index) == nil ? [] : [room]
        // A node that has stored nothing of the room joins like a new one.
        if stored.isEmpty { removals.forget(at: index) }
        let target: JoinTarget = .code(open.code, near: world.nodes[author].address)
        try perform(.join(takeRequest(index, .control), target, stored: stored), on: index)
    }

    /// Resumes a stored room with what an inviter has granted, as a node does.
    func resume(_ life: Life, granted: RoomRecord) throws(Violation) {
        let record: RoomRecord = try returning.resume(life, granted: granted)
        records[life.node] = record
        try rejoin(life.node)
    }

    /// Forgets the record of a node that is out of the room for good.
    func forgetRoom(of index: Int) {
        leavers.insert(index)
        guard let record = records.removeValue(forKey: index),
            let cause = world.nodes[index].process?.exitCause
        else { return }
        if !returning.didLeave(life(index), with: record, cause: cause) {
            cluster.eraseDisk(of: index)
        }
    }
}
