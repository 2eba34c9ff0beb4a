import Huddle
import HuddleClient
import HuddleMeasurement
import MeshCrypto
import MeshNet
import MeshStore
import MeshEngine
import MeshWire

/// Passes one client's requests to the services, and owns what the client has opened there.
actor RequestRouter: LoopActor {
    nonisolated let loop: EventLoop
    private let services: Services
    private let onDown: @Sendable () -> Void
    /// Created by the first request that needs them.
    private var (publisher, subscriptions): (Publisher?, SubscriptionTable?)
    private let watches: ValueWatches
    private let leases: ClientLeases
    private let access: FileAccess
    /// The parts of a `values.import` so far.
    private var importBatch: ImportBatch
    /// The chat's history, which must follow the response to its subscription.
    private var history: [ChatEvent] = []

    private var node: Node { services.node }

    init(_ services: Services, isOwner: Bool, onDown: @escaping @Sendable () -> Void) {
        (self.services, self.onDown, loop) = (services, onDown, services.node.loop)
        watches = ValueWatches(node: services.node, rooms: services.rooms)
        importBatch = ImportBatch(quota: services.values.importQuota)
        leases = ClientLeases(node: services.node)
        access = FileAccess(isOwner: isOwner, node: services.node)
    }

    func close(_ client: Client, hasHungUp: Bool) {
        publisher.take()?.assumeIsolated { $0.close() }
        subscriptions.take()?.assumeIsolated { $0.close() }
        watches.assumeIsolated { $0.close() }
        leases.assumeIsolated { $0.close(hasHungUp: hasHungUp) }
        access.assumeIsolated { $0.close() }
        services.collectors.assumeIsolated { $0.close(for: client) }
        services.events.assumeIsolated { $0.remove(client) }
    }

    func route(_ request: MessageRequest, tag: RequestTag, of client: Client) {
        switch request {
        case .publish(let request):
            publisher = publisher ?? Publisher(for: client, services: services)
            publisher?.assumeIsolated { $0.publish(request, tag: tag) }
        case .subscription(let request):
            subscriptions =
                subscriptions
                ?? SubscriptionTable(
                    for: client,
                    node: node,
                    sessions: services.sessions,
                    gaps: services.gaps,
                    bus: services.bus
                )
            subscriptions?.assumeIsolated { $0.handle(request, tag: tag) }
        }
    }

    /// Executes a request and sends its response.
    func respond(
        to request: Request,
        tag: RequestTag,
        of client: Client
    ) async {
        do {
            let body: ClientOutput.Body? = try await perform(request, client)
            client.link.send(.response(tag, body))
        } catch {
            client.link.send(.failure(tag, failure(describing: error)))
        }
        for line in exchange(&history, with: []) { client.link.send(.event(.chat, line)) }
    }

    func failure(describing error: any Error) -> ControlFailure {
        var failure: ControlFailure = ControlFailure(describing: error)
        guard ["noRoom", "stopped"].contains(failure.code), node.assumeIsolated({ $0.isStopped })
        else { return failure }
        // A node that stops leaves its room only until its next start.
        if failure.code == "noRoom" { failure = node.assumeIsolated { $0.departureFailure } }
        // The request had begun, so a client that reconnects must not repeat it blindly.
        failure.mayTakeEffect = true
        return failure
    }

    /// Returns the body of the response, if it has one.
    ///
    /// A step that waits before the request has taken effect must run in ``Client/holding(_:_:)``.
    private func perform(
        _ request: Request,
        _ client: Client
    ) async throws -> ClientOutput.Body? {
        let (rooms, files, values, sessions) = (
            services.rooms, services.files, services.values, services.sessions
        )
        switch request {
        case .status: return await services.status.status()
        case .peers: return try await services.status.peers()
        case .sessions: return SessionList(sessions: await services.status.sessions())
        case .down:
            defer { onDown() }
            return await rooms.prepareShutdown()
        case .subscribe("values", let session, let key, let prefix, let initial):
            let selection: ValueWatches.Selection = .init(
                session: session,
                key: key,
                prefix: prefix
            )
            let current: Values = try await values.read(session, isLocal: true)
            return try await watches.add(
                selection,
                of: current,
                sendsInitial: initial == true,
                for: client
            )
        case .subscribe(let topic, _, _, _, _): try await subscribe(client, to: topic)

        case .createRoom(let name): return try await rooms.create(name)
        case .listKeptRooms: return await rooms.keptRooms()
        case .recoverRoom(let room): return try await rooms.recover(room)
        case .joinRoom(let target, let address, let more):
            let addresses: [String] = [address].compactMap(\.self) + (more ?? [])
            return try await rooms.join(target, at: addresses, for: client)
        case .dialMembers(let addresses): return try await rooms.dial(addresses)
        case .adoptPrimary: return try await PrimaryAdoption(node: node).run()
        case .policy(let word, let survivor):
            return try await PolicyService(node: node).run(word, survivorMilliseconds: survivor)
        case .leaveRoom: return try await rooms.leave()
        case .removeMember(let member): return try await rooms.remove(member)
        case .closeRoom:
            try await node.requireRoom().node.perform { try await $0.stay.members.closeRoster() }
        case .verifyKey(let fingerprint): return try await services.names.verify(fingerprint)

        case .openInvite(let uses, let seconds, let isForProgram, let isTemporary):
            return try await services.invites.open(
                uses: uses ?? 1,
                lifetime: seconds.map { .seconds($0) },
                for: isForProgram == true ? .program : isTemporary == true ? .temporary : .member
            )
        case .listInvites: return await services.invites.list()
        case .closeInvites(let slot):
            try await node.perform { try await $0.invites.revoke(slot: slot) }

        case .setFault(let partition, let to, let conditions, let direction, let duration):
            return try await services.faults.set(
                conditions,
                to: to ?? [],
                partition: partition ?? [],
                direction: direction,
                duration: duration,
                readsFiles: access.isOwner,
                for: client
            )
        case .removeFault(let number): return try await services.faults.remove(number)
        case .clearFaults(let cutsOnly): return await services.faults.clear(cutsOnly == true)
        case .listFaults: return await services.faults.list()
        case .probe(let plan):
            try await LinkProbe(node: node, names: services.names, probes: services.probes)
                .run(plan) { client.link.send(.event(.sample, $0)) }

        case .sendChat(let text, let guest):
            return try await services.chat.send(text, guest: guest, for: client)
        case .listNotices: return await services.notices.list()
        case .answerNotice(let number, let isAccepted):
            let chosen: Int? = number?.whole.map { Int($0) }
            return try await services.notices.answer(chosen, accepting: isAccepted == true)

        case .sendFile(let path, let more, let to, let guest):
            let paths: [String] = [path] + (more ?? [])
            return try await access.offer(paths) {
                try await files.send(paths, to: to ?? [], guest: guest)
            }
        case .uploadFile(let name, let data, let attributes, let more):
            return try await access.receive(
                data,
                name: name,
                attributes: attributes,
                isLast: more != true
            )
        case .acceptFile(let file, let folder):
            let target: FilePath? = try access.folder(folder, standard: files.policy.folder)
            return FileReply(file: try await files.accept(file, into: target))
        case .declineFile(let file): return FileReply(file: try await files.decline(file))
        case .removeFile(let file): return FileReply(file: try await files.remove(file))
        case .listFiles(let ids): return try await files.list(ids: ids.map(Set.init))

        case .getValue(let key, let session, let local):
            return try await values.get(key, in: session, isLocal: local == true)
        case .exportValues(let local):
            _ = try await values.read(nil, isLocal: local == true)
            let listings: [SessionListing]? = await node.read {
                $0.stay.isJoined ? $0.stay.summary.listings : nil
            }
            guard let listings else { throw HuddleError.noRoom }
            return ExportedValues(sessions: listings)
        case .listValues(let session, let local, let prefix, let limit):
            return try await values.list(
                in: session,
                isLocal: local == true,
                prefix: prefix ?? "",
                limit: limit ?? .max
            )
        case .importValues(let part, let session, let replace, let more, let mergeable, let fence):
            // This runs after the batch is released.
            defer { values.importQuota.trimHeap() }
            guard let batch = try collect(part, fence: fence, isLast: more != true) else { break }
            return try await values.apply(
                batch,
                in: session,
                replacing: replace == true,
                mergeable: mergeable == true,
                client
            )
        case .setValue:
            guard let write = try ValueWrite(request) else { preconditionFailure("it is a write") }
            return try await values.set(
                write,
                ownedBy: write.isEphemeral ? leases.owner : nil,
                client
            )
        case .deleteValue(
            let key,
            let session,
            let absent,
            let old,
            let revision,
            let mergeable,
            let fence
        ):
            let expected: WriteConditions = try .init(
                ifAbsent: absent,
                value: old,
                revision: revision
            )
            return try await values.delete(
                key,
                in: session,
                if: expected,
                mergeable: mergeable == true,
                under: FenceList(fence),
                client
            )
        case .acquireLock(let name, let session, let milliseconds):
            let scope: Session = try await values.lockScope(session, client)
            return try await leases.acquire(
                name,
                in: scope,
                timeout: milliseconds.map { .milliseconds($0) },
                for: client
            )
        case .checkLock(let number, let confirm):
            return try await leases.check(number, confirming: confirm == true)
        case .releaseLock(let number): try await leases.release(number)
        case .listChannels: return try await services.directory.list()
        case .listLocks: return try await LockList(of: node, names: services.names)
        case .listConflicts(let session, let local, let after, let limit):
            return try await services.conflicts.list(session, local, after: after, limit: limit)
        case .acknowledgeConflicts(let seen): return try await services.conflicts.acknowledge(seen)
        case .acknowledgeConflict(let key, let about, let session, let local):
            let subject: String = about ?? "value"
            return try await services.conflicts.acknowledge(
                key ?? "",
                about: subject,
                session,
                local
            )

        case .startActivity(let activity, let title, let payload):
            return try await Activities(node: node).start(activity, title, payload: payload ?? [:])
        case .startSession(let activity): return try await sessions.start(activity)
        case .joinSession(let name): return await JoinedSession(try sessions.join(name))
        case .leaveSession(let name): try await sessions.find(name).leave()
        case .endSession(let name): try await sessions.find(name).end()

        case .openMessages(let session, let channel, let lane):
            try await services.collectors.open(.init(session, channel, lane), for: client)
        case .listMessages(let session, let channel, let lane):
            return try await services.collectors.list(.init(session, channel, lane), for: client)
        case .sendMessage(let name, let channel, let lane, let text, let size, let key, let latest):
            try await services.collectors.send(
                text,
                paddedTo: size?.whole ?? 0,
                on: .init(name, channel, lane),
                key: UInt64(clamping: key?.whole ?? 0),
                isLatest: latest == true
            )
        }
        return nil
    }

    private func subscribe(_ client: Client, to name: String) async throws {
        guard let topic = EventBus.Topic(rawValue: name) else {
            throw ControlFailure.request(
                "unknown topic '\(name)'; use chat, invites, notices, room or values"
            )
        }
        if topic == .chat {
            _ = try await client.holding(.room) { try await services.chat.enter() }
            history += await services.chat.history
        } else {
            _ = try await node.requireRoom()
        }
        await services.events.subscribe(client, to: topic)
    }

    /// Adds a part to the import, and returns the whole after the last one.
    private func collect(_ values: [ValueInfo], fence: String?, isLast: Bool) throws -> ImportBatch?
    {
        try Task.checkCancellation()
        defer { if isLast { importBatch = ImportBatch(quota: services.values.importQuota) } }
        try importBatch.add(
            values,
            fence: fence,
            within: node.assumeIsolated { $0.read(\.stay.summary.usage).emptySession }
        )
        return isLast ? importBatch : nil
    }
}
