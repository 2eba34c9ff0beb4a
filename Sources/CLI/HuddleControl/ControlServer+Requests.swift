import FoundationEssentials
import Huddle
import MeshCrypto
import MeshFaults
import MeshStore
import MeshWire

extension ControlServer {
    /// Executes a request, and returns the body of its response if it has one.
    ///
    /// A step that waits before the request has taken effect must run in ``holding(_:on:_:)``.
    func perform(
        _ request: Request,
        on connection: Int,
        receivedAt arrival: Instant
    ) async throws -> (any Encodable)? {
        switch request {
        case .status: return await status()
        case .peers: return try await peers()
        case .sessions: return SessionList(sessions: await sessions())
        case .down: return await down()
        case .subscribe(let topic, let session, let key):
            try await subscribe(connection, to: topic, session: session, key: key)
        case .createRoom(let name):
            return EnteredRoom(room: try await node.createRoom(named: name).name)
        case .joinRoom(let target, let address, let more):
            return try await joinRoom(
                target,
                at: parse([address].compactMap(\.self) + (more ?? [])),
                on: connection
            )
        case .dialMembers(let addresses): return try await dialMembers(at: parse(addresses))
        case .adoptPrimary: return try await adoptPrimary()
        case .leaveRoom: return try await leaveRoom()
        case .removeMember(let member): return try await removeMember(member)
        case .closeRoom: try await requireRoom().node.closeRoster()
        case .openInvite(let uses, let seconds, let isForProgram):
            let lifetime: Duration = .seconds(seconds ?? 600)
            let invite: Invite = try await requireRoom().node.invite(
                uses: uses ?? 1,
                lifetime: lifetime,
                isForProgram: isForProgram == true
            )
            invites.noteOpened(invite.slot, uses: uses ?? 1)
            return describe(invite)
        case .listInvites: return InviteList(invites: await node.invites.map(describe))
        case .closeInvites(let slot): await node.closeInvites(slot: slot)
        case .setFault(let cut, let to, let conditions, let direction, let duration):
            return try await setFault(
                conditions,
                to: to ?? [],
                cut: cut ?? [],
                direction: direction,
                duration: duration,
                on: connection
            )
        case .removeFault(let number): return try await removeFault(number)
        case .clearFaults(let cutsOnly):
            await node.withFaults { $0.remove { cutsOnly != true || $0.rule.isCut } }
            return await listFaults()
        case .probe(let plan): try await whileInRoom { try await $0.probe(plan, on: connection) }
        case .listFaults: return await listFaults()
        case .verifyKey(let fingerprint): return try await verify(fingerprint)
        case .sendChat(let text, let guest):
            return try await sendChat(text, guest: guest, on: connection, receivedAt: arrival)
        case .sendFile(let path, let more, let to, let guest):
            return try await sendFiles([path] + (more ?? []), to: to ?? [], guest: guest)
        case .acceptFile(let file, let folder):
            return FileReply(
                file: try await files.accept(file, into: folder.map(FilePath.init(percentEncoded:)))
            )
        case .declineFile(let file): return FileReply(file: try await files.decline(file))
        case .removeFile(let file): return FileReply(file: try await files.remove(file))
        case .listFiles(let ids):
            _ = try await requireRoom()
            return await files.list(ids: ids.map(Set.init))
        case .getValue(let key, let session, let local):
            guard let value = try await readValues(session, local)[key] else { throw noValue(key) }
            return ValueInfo(key, value)
        case .listValues(let session, let local):
            let all = try await readValues(session, local).all
            return ValueList(values: all.map { ValueInfo($0.key, $0.value) })
        case .importValues(let values, let session, let replace, let more):
            guard let all = try collect(values, on: connection, isLast: more != true) else { break }
            let target: Values = try await writeValues(session, on: connection)
            return try await importValues(all, into: target, isReplacing: replace == true)
        case .setValue(
            let key,
            let value,
            let session,
            let absent,
            let old,
            let revision,
            let encoding
        ):
            let bytes: [UInt8] = try bytes(of: value, encoding: encoding)
            let expected: Values.Expectation = try expect(absent, old, revision)
            let values: Values = try await writeValues(session, on: connection)
            let written: Revision = try await values.set(key, to: bytes, if: expected)
            return WrittenValue(key: key, revision: written.description)
        case .deleteValue(let key, let session, let absent, let old, let revision):
            let expected: Values.Expectation = try expect(absent, old, revision)
            return try await deleteValue(
                key,
                in: writeValues(session, on: connection),
                if: expected
            )
        case .listConflicts(let session, let local): return try await listConflicts(session, local)
        case .acknowledgeConflict(let key, let about, let session, let local):
            return try await acknowledge(key ?? "", about: about ?? "value", session, local)
        case .listNotices: return NoticeList(notices: notices.entries.map(\.info))
        case .answerNotice(let number, let isAccepted):
            return try await answerNotice(
                number?.whole.map { Int($0) },
                accepting: isAccepted == true
            )
        case .startActivity(let activity, let title, let payload):
            return try await startActivity(activity, title: title, payload: payload ?? [:])
        case .startSession(let activity): return try await describe(requireRoom().start(activity))
        case .joinSession(let name):
            let session: Session = try await session(name)
            try await session.join()
            return await describe(session)
        case .leaveSession(let name): try await session(name).leave()
        case .endSession(let name): try await session(name).end()
        case .openMessages(let session, let channel, let lane):
            try await openMessages(readerKey(session, channel, lane), on: connection)
        case .listMessages(let session, let channel, let lane):
            return try await listMessages(readerKey(session, channel, lane), on: connection)
        case .sendMessage(let name, let channel, let lane, let text, let size, let key, let latest):
            let session: Session = try await session(name)
            let payload: [UInt8] = try padded(text, to: size?.whole ?? 0)
            if lane == "fast" {
                let key: UInt64 = UInt64(clamping: key?.whole ?? 0)
                try await session.sendFast(
                    payload,
                    on: channel ?? "",
                    key: key,
                    latest: latest == true
                )
            } else {
                try await session.send(payload, on: channel ?? "")
            }
        }
        return nil
    }

    private func down() async -> Shutdown {
        // The room that the next 'up' goes back to, which need not be one that this node is in.
        await node.finishSaving()
        let room = await node.roomToResume()
        let isStored: Bool =
            await node.storeFailure == nil && node.configuration.makeDatabase != nil
        let isLost = await holdsValuesAlone() && !isStored
        onDown()
        return Shutdown(
            pid: ProcessInfo.processInfo.processIdentifier,
            resumes: room,
            losesValues: isLost
        )
    }

    /// Whether the room has values, and nobody else who is there to keep them.
    ///
    /// A node that leaves takes its programs along.
    func holdsValuesAlone(isLeaving: Bool = false) async -> Bool {
        guard let room = await node.room,
            await !room.members.contains(where: { [id = node.id] in
                !$0.isLocal && $0.isPresent && !(isLeaving && $0.owner == id)
            })
        else { return false }
        for session in await room.sessions where await !session.values.all.isEmpty { return true }
        return false
    }

    /// A node's name, or the beginning of its fingerprint where it shows none.
    nonisolated func shown(_ name: String, _ node: NodeID) -> String {
        name.isEmpty ? node.shortFingerprint : name
    }
}
