import MeshConsensus
import MeshEngine
import MeshMessaging
import MeshNet
import MeshSession
import MeshWire

extension Node {
    /// Sets a value of the room's own session without a task, which would add a fifth to a daemon's work.
    ///
    /// It returns `false` and does nothing if this node would have to join that session first. Otherwise,
    /// `completion` is called later, on the node's thread.
    package func beginSharedWrite(
        of key: String,
        to value: [UInt8],
        if expected: Values.Expectation,
        mergeable: Bool = false,
        completion: @escaping @Sendable (Result<Revision, ValueError>) -> Void
    ) -> Bool {
        guard isInSharedSession else { return false }
        let request: RequestID = takeRequest()
        let waiter: RequestTable.Waiter = .completion { [loop] event in
            loop.execute { completion(self.assumeIsolated { $0.result(ofWrite: event) }) }
        }
        driver.addWaiter(waiter, for: request, timeout: Self.writeTimeout)
        let command: RoomCommand = Values.command(setting: key, to: value, if: expected)
        let terms: WriteTerms = WriteTerms(isFinal: mergeable ? false : nil)
        handle(.submit(request, command, session: .shared, level: .majority, terms: terms))
        return true
    }

    private var isInSharedSession: Bool {
        let key: SessionKey = SessionKey(id: .shared, membership: membership)
        let process: ProcessID = driver.engine.process
        guard isMember, driver.isRunning, isCurrent(membership),
            stay.sharedJoin == nil, registry[key].participation.owedCommand == nil,
            let participants = driver.engine.room?.participants(of: .shared)
        else { return false }
        return participants.contains { $0.process == process }
    }

    private func result(ofWrite event: Event?) -> Result<Revision, ValueError> {
        do {
            return .success(
                Revision(try committed(event, wasMember: true, isCancelled: false).position)
            )
        } catch {
            return .failure(ValueError(error))
        }
    }
}
