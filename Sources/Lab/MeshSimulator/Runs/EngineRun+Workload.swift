import MeshConsensus
import MeshEngine
import MeshSession
import MeshWire

/// What the nodes do while faults happen.
extension EngineRun {
    /// One thing at random: a write, a compare-and-set, a read, or actions of the client.
    func workOnce(_ index: Int) throws(Violation) {
        guard let process = world.nodes[index].process, !leavers.contains(index),
            !world.nodes[index].isPaused
        else { return }
        guard let state = process.room?.session(session) else { return }
        guard state.participant(of: process.process) != nil else {
            let isMember = process.role == .member || process.role == .leader
            if isMember, joining[index] == nil { try joinSession(index) }
            return
        }
        switch draw.next() % 12 {
        case 0..<2: try write(index)
        case 2: try writeBatch(index, state)
        case 3..<5: try compareAndSet(index, state)
        case 5:
            let request = takeRequest(index, .read)
            remark = "read"
            reads.begin(request)
            finals.begin(read: request)
            history.call(request, .read, on: Self.register(Self.sharedKey), by: life(index))
            try perform(.read(request, isFinal ? .final : .linearizable), on: index)
        case 6 where draw.happens(0.02) && leavers.isEmpty && core().count > 1:
            try useSessions(index, process)
            remark = "leave the room"
            try leave(index)
            visitors.insert(index)
        case 7 where swarm.retention != .standard: try changeKey(on: index, in: state)
        case 9
        where swarm.retention.pageBytes < RetentionLimits.standard.pageBytes && draw.happens(0.3):
            try importKeys(on: index)
        default: try useSessions(index, process)
        }
    }

    private func useSessions(_ index: Int, _ process: EngineProcess) throws(Violation) {
        var actions: [String] = []
        for round: UInt64 in 0..<2 {
            guard let client = world.nodes[index].process?.client, let room = process.room,
                !room.sessions.isEmpty
            else { break }
            var workload = ClientWorkload(
                client: client,
                room: room,
                process: process.process,
                permanent: session,
                draw: draw.stream("client", round)
            )
            actions.append(workload.act())
            for command in client.calls.takeCommands() { try perform(command, on: index) }
        }
        remark = actions.joined(separator: "; ")
    }

    func write(_ index: Int) throws(Violation) {
        let key = Int(draw.next() % 4)
        let write = AcknowledgedWrites.Write(writer: life(index), key: key, number: takeNumber())
        let request = takeRequest(index, .write(write))
        let name = Self.key(write.writer, key)
        call(request, .write(write.number), name, index)
        try perform(
            .submit(
                request,
                .put(key: name, value: Self.bytes(write.number)),
                session: session,
                level: draw.happens(0.2) ? .all : .majority
            ),
            on: index
        )
    }

    /// Writes several times at one instant, so that final writes share a log entry.
    private func writeBatch(_ index: Int, _ state: RoomSession) throws(Violation) {
        try write(index)
        guard draw.happens(0.5) else { return }
        try write(index)
        try compareAndSet(index, state)
        try write(index)
    }

    private func compareAndSet(_ index: Int, _ state: RoomSession) throws(Violation) {
        var expected: UInt64 = 0
        if case .bytes(let bytes)? = state.values[Self.sharedKey]?.content {
            expected = Self.number(bytes) ?? 0
        }
        let value = takeNumber()
        let request = takeRequest(index, .compareAndSet(expected: expected, value: value))
        call(request, .compareAndSet(expected: expected, value), Self.sharedKey, index)
        let command = RoomCommand.compareAndSet(
            key: Self.sharedKey,
            expected: expected == 0 ? .absent : .value(Self.bytes(expected)),
            value: Self.bytes(value)
        )
        try perform(.submit(request, command, session: session, level: .majority), on: index)
    }

    private func call(
        _ request: UInt64,
        _ action: Linearizability.Action,
        _ key: String,
        _ index: Int
    ) {
        remark = "\(action) to \(key)"
        switch action {
        case .write(let number), .compareAndSet(_, let number): requests[number] = request
        case .read, .add: break
        }
        history.call(request, action, on: Self.register(key), by: life(index))
    }
}
