import Huddle
import HuddleTesting

/// One node's program: it makes the calls of the workload, and reports them to the model.
@MainActor
final class APIUser {
    let host: SimulatedParticipant
    /// Every membership so far, the newest last.
    private(set) var stays: [APIModel.Stay] = []
    private(set) var isStopping = false
    private(set) var isMoving = false
    private let model: APIModel
    private let clock: SimulationClock
    /// Whether the room may be split, so that messages may overtake state.
    private let mayPartition: Bool

    init(_ host: SimulatedParticipant, model: APIModel, clock: SimulationClock, mayPartition: Bool)
    {
        (self.host, self.model, self.clock, self.mayPartition) = (host, model, clock, mayPartition)
        model.track(host.node)
    }

    var current: APIModel.Stay? { stays.last.flatMap { $0.isOver || isStopping ? nil : $0 } }

    /// Starts a task that the model expects to end.
    @discardableResult
    func spawn(_ name: String, _ body: @escaping @MainActor () async -> Void) -> Task<Void, Never> {
        let call = model.begin("\(host.name): \(name)")
        return Task { [model] in
            await body()
            model.end(call)
        }
    }

    // MARK: Rooms

    /// Joins the room's session, and reads its messages and values until they end.
    func settle(in room: Room) async {
        do {
            try await room.shared.values.set("seen by \(host.name)", to: [1])
            model.check(.usableHandle, true, "")
        } catch .failed(let error) {
            let isUnusable = [.notJoined, .noSession].contains(error.kind)
            model.check(.usableHandle, !isUnusable, "room.shared: \(error)")
        } catch {
            model.check(.usableHandle, false, "room.shared: \(error)")
        }
        guard let session = try? await room.standingSession("game"),
            let local = await session.localParticipant
        else { return }
        let stay = APIModel.Stay(room: room, session: session, participant: local.participantID)
        let (messages, changes) = await (session.messages(), session.values.changes())
        stays.append(stay)
        spawn("messages") { for await message in messages { await self.read(message, in: stay) } }
        spawn("values") { [model] in
            for await change in changes { model.observe(Int(change.key) ?? 0, at: stay) }
        }
    }

    private func read(_ message: Message, in stay: APIModel.Stay) async {
        let numbers = String(decoding: message.payload.prefix { $0 != 0 }, as: UTF8.self)
            .split(separator: " ").compactMap { Int($0) }
        model.observe(numbers[0], at: stay)
        guard numbers.count == 2, !mayPartition else { return }
        let value = await stay.session.values["\(numbers[1])"]
        guard await stay.session.localParticipant != nil else { return }
        model.check(.causality, value != nil, "message \(numbers[0]) overtook key \(numbers[1])")
    }

    /// Leaves through two concurrent calls, then enters the room of `link` or a new one.
    func move(to link: String?, orCreate name: String) async {
        guard !isMoving else { return }
        isMoving = true
        defer { isMoving = false }
        if let room = await host.node.room {
            let other = spawn("second leave") { await self.leave(room) }
            await leave(room)
            await other.value
        }
        guard let room = await enter(link, orCreate: name) else { return }
        await spawn("settle") { await self.settle(in: room) }.value
    }

    private func leave(_ room: Room) async {
        do {
            try await room.leave()
            let isGone = await host.node.room == nil
            model.check(.cleanup, isGone, "leave() returned in the room")
        } catch {
            model.check(.cleanup, error.kind == .stopped, "leave(): \(error)")
        }
        if await host.node.room == nil { stays.last?.isOver = true }
    }

    private func enter(_ link: String?, orCreate name: String) async -> Room? {
        guard let link, let invitation = try? Invitation(link) else {
            return try? await host.node.createRoom(named: name)
        }
        do {
            return try await host.node.join(invitation)
        } catch {
            guard error == .cancelled, !isStopping else { return nil }
            return await Task { () -> Room? in
                let room = try? await host.node.createRoom(named: name)
                model.check(.cancelledJoin, room != nil || isStopping, "the node is still busy")
                return room
            }.value
        }
    }

    /// Stops through two concurrent calls.
    func stop() async {
        isStopping = true
        spawn("second stop") { await self.stopOnce() }
        await stopOnce()
    }

    private func stopOnce() async {
        await host.node.stop()
        for stay in stays { stay.isOver = true }
        let hasStopped = await host.node.room == nil
        model.check(.cleanup, hasStopped, "stop() returned in the room")
    }

    func kill() async {
        isStopping = true
        stays.last?.hasCrashed = true
        await host.kill()
        for stay in stays { stay.isOver = true }
    }

    // MARK: Calls on a handle

    func send(
        from stay: APIModel.Stay,
        to recipient: APIModel.Stay,
        confirm: SendConfirmation,
        bytes: Int,
        after key: Int? = nil
    ) async -> Int? {
        let (number, wasOver) = (model.number(in: stay), stay.isOver)
        let text = ([number] + [key].compactMap(\.self)).map(String.init).joined(separator: " ")
        do {
            try await stay.session.send(
                Array(text.utf8) + [UInt8](repeating: 0, count: bytes),
                to: wasOver ? .all : .only([recipient.participant]),
                confirm: confirm
            )
        } catch {
            if error == .cancelled { model.withdraw(number) }
            return nil
        }
        model.check(.membership, !wasOver, "a send succeeded after the room was left")
        if confirm != .accepted { model.promise(number, to: recipient, by: .confirmedSend) }
        return number
    }

    /// Asks for a receipt on a channel that nobody reads.
    func sendUnread(from stay: APIModel.Stay, to recipient: APIModel.Stay) async {
        let result: Void? = try? await stay.session.send(
            [1],
            on: "unread",
            to: .only([recipient.participant]),
            confirm: .processed,
            deadline: .seconds(3)
        )
        model.check(.confirmedSend, result == nil, "a message without a reader was processed")
    }

    /// Returns the key if the write succeeded.
    func write(in stay: APIModel.Stay) async -> Int? {
        let (key, wasOver, start) = (model.number(in: stay), stay.isOver, clock.now)
        do {
            try await stay.session.values.set("\(key)", to: [1])
            model.check(.membership, !wasOver, "a write succeeded after the room was left")
            return key
        } catch .failed(let error) {
            let waited = start.duration(to: clock.now)
            model.check(.timeout, error.kind != .timedOut || waited > .seconds(5), "at \(waited)")
            if error.kind == .cancelled, !error.description.contains("may still") {
                model.withdraw(key)
            }
        } catch {}
        return nil
    }

    /// Uses the handles of a membership that is over.
    func reuse(_ stay: APIModel.Stay) async {
        let counts = await [
            stay.room.members.count, stay.room.sessions.count, stay.session.participants.count,
            stay.session.values.all.count,
        ]
        model.check(.membership, counts == [0, 0, 0, 0], "old handles show \(counts)")
        let invite = try? await stay.room.invite()
        let joined = try? await stay.session.join()
        model.check(.membership, invite == nil && joined == nil, "an old handle acted")
        let later = isMoving ? nil : current
        try? await stay.room.leave()
        if let later, later === current, !isMoving {
            let name = await host.node.room?.name
            let isIntact = name == later.room.name || isMoving || later !== current
            model.check(.membership, isIntact, "an old handle left \(later.room.name)")
        }
        for await _ in await stay.session.messages(on: "late") {}
        for await _ in await stay.room.updates() {}
    }
}
