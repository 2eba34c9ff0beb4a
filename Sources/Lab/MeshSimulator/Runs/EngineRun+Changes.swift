import MeshConsensus
import MeshEngine
import MeshSession
import MeshWire

// The keys that are created once and changed once, in runs with small retention limits.
extension EngineRun {
    /// How many keys exist before the first fault.
    static let initialKeyCount: Int = 12

    func createKey(on index: Int) throws(Violation) {
        let number: UInt64 = takeNumber()
        let key: String = "once\(number)"
        remark = "create \(key)"
        try submit(.put(key: key, value: [0]), as: .create(key), on: index)
    }

    /// Deletes or overwrites a key that the node sees, or else creates one.
    func changeKey(on index: Int, in state: RoomSession) throws(Violation) {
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

    private func submit(_ command: RoomCommand, as kind: Request, on index: Int) throws(Violation) {
        let request: UInt64 = takeRequest(index, kind)
        try perform(.submit(request, command, session: session, level: .majority), on: index)
    }
}
