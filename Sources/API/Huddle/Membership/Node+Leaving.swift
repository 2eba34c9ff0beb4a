import HuddleStorage
import MeshCrypto
import MeshEngine
import MeshMessaging
import MeshWire

// Leaving and stopping. Each runs once in a task of its own, so that cancellation cannot cut it
// short, and every caller waits for that task.
extension Node {
    /// Earlier messages get up to ten seconds, and the room two to confirm.
    static let leaveTimeout: Duration = .seconds(12)

    /// Tells the room that the node is going, and stops it; ``resumeRoom()`` can return to that room.
    ///
    /// Accepted messages are delivered first. Every pending call ends, and every sequence finishes.
    /// The call ignores cancellation, and any number of callers wait until the node has stopped.
    public func stop() async {
        if !isStopped {
            sends.close()
            lifeCycle.stop(with: Task { await shutDown() })
        }
        await lifeCycle.shutdown?.value
    }

    /// Stops without telling the room, like a process that is killed.
    package func crash() {
        guard !registry.isClosed else { return }
        sends.close()
        lifeCycle.stop(with: nil)
        stopDriving()
        storage.unlock()
    }

    private func shutDown() async {
        _ = await lifeCycle.departure?.task.value
        // The later the file's time, the smaller the step back of the clock that the next start notices.
        saveInvites()
        if case .joined = lifeCycle.phase {
            takeSends()
            let isFlushed: Bool = driver.engine.messaging.isFlushed(
                through: driver.engine.messaging.serial,
                in: nil
            )
            let request: RequestID = takeRequest()
            _ = await wait(
                for: request,
                within: isFlushed ? .seconds(2) : Self.leaveTimeout,
                after: .leaveRoom(request)
            )
        }
        await finishSaving()
        stopDriving()
        storage.closeDatabase()
        await storage.flush()
        // Another node may run with this identity now, in this process or another.
        storage.unlock()
    }

    /// Leaves the room of a handle, and never a later one.
    func leaveRoom(of membership: MembershipID) async throws(HuddleError) {
        if isCurrent(membership) || lifeCycle.departure?.membership == membership {
            try await leaveRoom()
        } else if isStopped || lifeCycle.isInOrEnteringRoom {
            throw isStopped ? .stopped : .membershipEnded
        }
    }

    /// Leaves the room for good, or gives up entering one; returns the room if it has kept its state.
    @discardableResult
    package func leaveRoom() async throws(HuddleError) -> KeptRoom? {
        if let task = lifeCycle.departure?.task { return try await task.value.get() }
        guard lifeCycle.phase != .none || entry != nil else { throw .noRoom }
        let task: Task<Result<KeptRoom?, HuddleError>, Never> = Task {
            defer { lifeCycle.endDeparture() }
            do throws(HuddleError) { return .success(try await depart()) } catch {
                return .failure(error)
            }
        }
        lifeCycle.begin(LifeCycle.Departure(membership: membership, task: task))
        return try await task.value.get()
    }

    private func depart() async throws(HuddleError) -> KeptRoom? {
        await dismissPrograms()
        let stored: StoredRoom? = storage.record.map(StoredRoom.init(member:))
        let room: RoomID? = stored?.record.secret.room
        let view: ViewSummary? = stay.view
        // A room with other members may need this node's vote, even if it holds nothing.
        let isDispensable: Bool =
            view != nil && !driver.engine.isRecovering && !holdsData && admittedKeys.count <= 1
        let name: String = currentRoomName
        // A pending entry reports that it was cancelled, not that nothing was found.
        if let pending = lifeCycle.entry?.pending { driver.answer(pending.request, with: nil) }
        guard case .left? = await perform({ .leaveRoom($0, isFinal: true) }) else {
            throw abandoned
        }
        storage.record = nil
        save(invites: nil)
        // Any files of a temporary member's room are from an earlier membership.
        guard let stored, let room, !stored.record.isTemporary else { return nil }
        let isConfirmed: Bool = !driver.engine.exitCause.isUnconfirmed
        // A node without a database has not read the one of an earlier run, or passed it on.
        let isSoleCopy: Bool =
            storage.hasDatabase(of: room)
            && (!storage.storesState
                || !isDispensable && StoredRoom.holdsSoleCopy(in: view, isConfirmed: isConfirmed))
        if isSoleCopy {
            storage.forgetSecrets(of: stored, name: name)
        } else {
            storage.delete(room)
        }
        await storage.flush()
        guard let failure = storage.failure else { return keptRooms.first { $0.room == room } }
        guard !isSoleCopy else {
            throw HuddleError(
                .roomFile,
                "left the room and kept its values, but cannot erase its secret: \(failure)",
                hint: "free some disk space, restart the node, and leave the room again"
            )
        }
        throw HuddleError(
            .roomFile,
            "left the room, but cannot delete its files: \(failure)",
            hint: "remove \(configuration.places.rooms)"
        )
    }
}
