import Huddle
import MeshWire

/// The values of an import, which may take several requests because a line is short.
struct ImportBatch {
    private(set) var edits: [(key: String, value: [UInt8]?)] = []
    /// Keys are equal only if their bytes are.
    private var keys: Set<[UInt8]> = []
    private var byteCount: Int = 0
    /// The first fault; it fails all later parts too, so that the rest is never written alone.
    private var failure: (any Error)?

    func contains(_ key: String) -> Bool { keys.contains(Array(key.utf8)) }

    mutating func add(_ values: [ValueInfo]) throws {
        if let failure { throw failure }
        do {
            for value in values {
                let bytes: [UInt8]? = try value.value.map {
                    try ValueInfo.bytes(of: $0, encoding: value.encoding)
                }
                try add(value.key, bytes)
            }
        } catch {
            self = ImportBatch()
            failure = error
            throw error
        }
    }

    private mutating func add(_ key: String, _ value: [UInt8]?) throws(ControlFailure) {
        guard let value else { throw .request("the key '\(key)' has no 'value'") }
        guard keys.insert(Array(key.utf8)).inserted else {
            throw .request("the key '\(key)' occurs twice")
        }
        byteCount += key.utf8.count + value.count
        guard keys.count <= Limits.valueKeys, byteCount <= Limits.sessionValueBytes else {
            throw ControlFailure(
                "full",
                "a session holds at most \(Limits.valueKeys) values and \(Limits.sessionValueBytes >> 20) MiB",
                hint: "no value was changed"
            )
        }
        edits.append((key, value))
    }
}
