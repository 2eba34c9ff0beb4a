import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleStorage
import MeshCrypto
import MeshWire

/// Takes a starting node into the room that the options of `huddle up` name.
struct RoomEntrance {
    let invocation: Invocation
    let node: Node
    /// `nil` unless the options choose one.
    let policy: PartitionPolicy?
    let network: LateNetwork
    let ending: Ending
    /// Hears what a join that is repeated waits for.
    let onWait: @Sendable (String) async -> Void

    /// What a room is called that nobody asked for.
    static func defaultName(of node: Node) -> String { "\(node.configuration.displayName)'s room" }

    /// Creates, resumes or joins a room, or leaves the node without one.
    @MainActor
    func enter() async throws(Failure) -> Greeting {
        var greeting: Greeting = Greeting(node: node)
        guard !invocation.has("--no-room") else { return greeting }
        let progress: Task<Void, any Error> = Task {
            var reporter: TransferReporter = TransferReporter()
            while true {
                try await Task.sleep(for: .seconds(1))
                reporter.report(await Status.Transfer(of: node))
            }
        }
        defer { progress.cancel() }
        do {
            try await enter(&greeting)
        } catch {
            if let code = ending.code {
                throw Failure("stopped", "the node was stopped before it was in a room", exit: code)
            }
            // 'huddle leave' came first: the node stays up, in no room.
            guard (error as? HuddleError)?.kind == .cancelled else {
                throw (error as? HuddleError).map(Failure.init) ?? error as? Failure
                    ?? Failure("system", "\(error)")
            }
            greeting.room = nil
        }
        return greeting
    }

    @MainActor
    private func enter(_ greeting: inout Greeting) async throws {
        let file: JoinFile? = try JoinFile(invocation)
        let name: String? = invocation.value("--room")
        var room: Room? = try await resume(named: name, onlyIfShared: file != nil)
        if room == nil, let name {
            let left: LeftRooms = LeftRooms(node.configuration.places)
            try await RoomName.requireUnused(name, by: node, left: left)
        }
        let rejection: Rejection? = await node.read(\.membership.rejection)
        greeting.wasRemoved = rejection == .removed ? true : nil
        // In a room of its own, the node would grant locks and export values as if it were the room.
        if let rejection, file == nil {
            greeting.rejection = rejection.explanation
            guard invocation.has("--resume") else { return }
            throw Failure(
                "noRoom",
                "cannot resume the room: \(rejection.explanation)",
                hint: "join it again with --join-file and a new invitation",
                exit: ExitCode.usage
            )
        }
        if room == nil {
            greeting.previousRoom = await node.perform { await $0.rooms.roomToResume() }
            if let file {
                room = try await join(file)
                greeting.hasJoined = true
            } else {
                room = try await node.createRoom(
                    named: name ?? Self.defaultName(of: node),
                    policy: policy ?? .majority
                )
                greeting.isNew = true
            }
        }
        greeting.room = greeting.isNew ? room?.name : await node.read(\.stay.name)
        greeting.others = await (room?.members ?? []).filter {
            !$0.isLocal && $0.isPresent && !$0.isProgram
        }
        .map { $0.name.isEmpty ? $0.node.shortFingerprint : $0.name }
    }

    @MainActor
    private func resume(named name: String?, onlyIfShared: Bool) async throws -> Room? {
        if onlyIfShared, (try? await node.read({ try $0.rooms.hasSharedRoom() })) == false {
            return nil
        }
        if let name, let stored = try await node.read({ try $0.rooms.policy(ofRoom: name) }) {
            try WantedNode(invocation, policy: policy).check(storedPolicy: stored)
        }
        let room: Room? = try await node.resumeRoom(
            named: name,
            at: network.addresses,
            choosing: policy
        )
        if room != nil, await node.read(\.membership.hasLeftAvailable) {
            Terminal.log(PolicyService.upgradeNotice)
        }
        return room
    }

    @MainActor
    private func join(_ file: JoinFile) async throws -> Room {
        guard invocation.has("--resume") else {
            return try await file.join(node, at: network.addresses)
        }
        return try await file.keepJoining(node, at: network, until: ending, onFailure: onWait)
    }
}
