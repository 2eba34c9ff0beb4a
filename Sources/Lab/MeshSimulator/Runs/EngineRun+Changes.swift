import MeshConsensus
import MeshEngine
import MeshSession
import MeshWire

// The keys and attachments that are created once and changed once, in runs with small retention limits.
extension EngineRun {
    /// How many keys exist before the first fault.
    private static let initialKeyCount: Int = 12
    private static let initialAttachmentCount: Int = 3

    /// Creates the keys and attachments that all nodes have before the first fault.
    func createInitialItems(on index: Int) throws(Violation) {
        for _ in 0..<Self.initialKeyCount { try createKey(on: index) }
        guard let process = world.nodes[index].process, let client = process.client,
            let room = process.room, let state = room.session(session)
        else { return }
        var workload: ClientWorkload = ClientWorkload(
            client: client,
            room: room,
            process: process.process,
            permanent: session,
            draw: SeededGenerator(seed: options.seed).stream("run.attachments")
        )
        for _ in 0..<Self.initialAttachmentCount { _ = workload.addAttachment(to: state) }
        for command in client.calls.takeCommands() { try perform(command, on: index) }
        try advance(to: Self.start)
        for record in world.nodes[index].process?.room?.session(session)?.journal ?? [] {
            changes.didAdd(record.entry.id)
        }
    }

    private func createKey(on index: Int) throws(Violation) {
        let number: UInt64 = takeNumber()
        let key: String = "once\(number)"
        remark = "create \(key)"
        try submit(.put(key: key, value: [0]), as: .create(key), on: index)
    }

    /// Withdraws an attachment, deletes or overwrites a key that the node sees, or else creates one.
    func changeKey(on index: Int, in state: RoomSession) throws(Violation) {
        if draw.happens(0.15),
            let id = state.journal.map(\.entry.id).first(where: changes.isInitial)
        {
            remark = "withdraw an attachment"
            return try submit(.removeAttachment(id), as: .withdraw(id), on: index)
        }
        let visible: [String] = changes.unchanged.filter { state.values[$0] != nil }
        guard !visible.isEmpty, draw.happens(0.6) else { return try createKey(on: index) }
        let key: String = draw.pick(visible)
        changes.willChange(key)
        if draw.happens(0.6) {
            remark = "delete \(key)"
            try submit(.delete(key: key, expected: .anything), as: .change(key, nil), on: index)
        } else {
            remark = "overwrite \(key)"
            try submit(.put(key: key, value: [1]), as: .change(key, .bytes([1])), on: index)
        }
    }

    func submit(_ command: RoomCommand, as kind: Request, on index: Int) throws(Violation) {
        let request: UInt64 = takeRequest(index, kind)
        try perform(.submit(request, command, session: session, level: .majority), on: index)
    }
}
