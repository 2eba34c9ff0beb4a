import Huddle
package import HuddleClient
import MeshWire

/// The fences of the locks under which a client writes; its text is that of `fence` and of HUDDLE_FENCE.
package struct FenceList: Sendable {
    private var fences: [Fence] = []

    /// Adds the fences of a comma-separated list; `source` names that list in an error.
    package mutating func add(_ text: String?, from source: String) throws(ControlFailure) {
        guard let text else { return }
        guard let added = Fence.list(text), !added.isEmpty else {
            throw ControlFailure(
                "request",
                "\(source) is not a comma-separated list of fences",
                hint: "pass a lock's fence, or \(Fence.variable), on unchanged",
                exit: 2
            )
        }
        for fence in added where !fences.contains(fence) {
            guard fences.count < Fence.limit else {
                throw ControlFailure(
                    "request",
                    "\(source) has too many fences: a write can be under \(Fence.limit) locks",
                    hint: "nest fewer locks",
                    exit: 2
                )
            }
            fences.append(fence)
        }
    }

    var isEmpty: Bool { fences.isEmpty }

    /// The list as text, or `nil` if it is empty.
    package var text: String? {
        fences.isEmpty ? nil : fences.map(\.description).joined(separator: ",")
    }

    /// Runs writes that fail once any of the grants has ended.
    nonisolated(nonsending) func protect<Value>(
        _ write: () async throws -> Value
    ) async rethrows -> Value {
        try await Fence.$held.withValue(fences) { try await write() }
    }
}

extension FenceList {
    package init(_ text: String?, from source: String = "'fence'") throws(ControlFailure) {
        self.init()
        try add(text, from: source)
    }
}
