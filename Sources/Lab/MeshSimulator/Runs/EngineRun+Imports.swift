import MeshEngine
import MeshSession
import MeshWire

// Imports in parts of one key, between which faults can happen.
extension EngineRun {
    private static let importPrefix: String = "import"
    private static let importParts: UInt32 = 3

    /// Returns the key whose fate stands for that of a whole import.
    static func key(ofImport number: UInt64, part: UInt32 = 0) -> String {
        "\(importPrefix)\(number).\(part)"
    }

    func importKeys(on index: Int) throws(Violation) {
        let number: UInt64 = takeNumber()
        remark = "import \(number)"
        let parts: [ImportStep] = (0..<Self.importParts).map {
            .part($0, [ValueEdit(key: Self.key(ofImport: number, part: $0), value: [2])])
        }
        for step in [.begin(isReplacing: false)] + parts {
            try submit(.importValues(number, step), as: .control, on: index)
        }
        let commit: RoomCommand = .importValues(number, .commit(parts: Self.importParts))
        try submit(commit, as: .change(Self.key(ofImport: number), .bytes([2])), on: index)
    }

    /// Checks, when a key has changed, that a node shows all of its import or nothing.
    func checkImport(of key: String, _ life: Life) throws(Violation) {
        guard key.hasPrefix(Self.importPrefix),
            let values = world.nodes[life.node].process?.room?.session(session)?.values
        else { return }
        let count: Int = values.slices(withPrefix: String(key.dropLast())).flatMap(\.entries).count
        guard count == 0 || count == Self.importParts else {
            throw Violation(
                "an import is all or nothing",
                "\(life) has \(count) keys beside '\(key)'"
            )
        }
    }
}
