import Huddle
import MeshWire

extension ControlServer {
    func noValue(_ key: String) -> ControlFailure {
        ControlFailure(
            "noValue",
            "no value for key '\(key)'",
            hint: "run 'huddle values list' to list the keys"
        )
    }

    /// Decodes a value as `values.get` encodes it.
    func bytes(of value: String, encoding: String?) throws -> [UInt8] {
        guard let encoding else { return Array(value.utf8) }
        let digits: [Int] = value.compactMap { $0.isASCII ? $0.hexDigitValue : nil }
        guard encoding == "hex", digits.count == value.utf8.count, digits.count.isMultiple(of: 2)
        else {
            throw ControlFailure.request(
                "'encoding' must be hex, and 'value' two digits for each byte"
            )
        }
        return stride(from: 0, to: digits.count, by: 2).map {
            UInt8(digits[$0] << 4 | digits[$0 + 1])
        }
    }

    func importValues(
        _ batch: ImportBatch,
        into values: Values,
        isReplacing: Bool
    ) async throws -> ImportedValues {
        var others: [String] = []
        if isReplacing {
            try await node.catchUp()
            others = await values.all.map(\.key).filter { !batch.contains($0) }
        }
        let revision: Revision = try await values.apply(others.map { ($0, nil) } + batch.edits)
        return ImportedValues(
            imported: batch.edits.count,
            deleted: others.count,
            revision: revision.description
        )
    }

    func deleteValue(
        _ key: String,
        in values: Values,
        if expected: Values.Expectation
    ) async throws -> WrittenValue {
        if expected == .anything {
            guard try await values.deletePresent(key) else { throw noValue(key) }
        } else {
            try await values.delete(key, if: expected)
        }
        return WrittenValue(key: key)
    }

    func expect(_ absent: Bool?, _ old: String?, _ revision: String?) throws -> Values.Expectation {
        if absent == true { return .absent }
        if let old { return .value(Array(old.utf8)) }
        guard let revision else { return .anything }
        guard let parsed = Revision(revision) else {
            throw ControlFailure.request("'\(revision)' is not a valid revision")
        }
        return .revision(parsed)
    }

    /// A session's values, brought up to date unless the read is local.
    func readValues(_ name: String?, _ isLocal: Bool?) async throws -> Values {
        var session: Session = try await requireRoom().shared
        if let name, name != "room" { session = try await self.session(name) }
        if isLocal != true { try await node.catchUp() }
        return session.values
    }

    /// A session's values, after joining it as a writer must.
    func writeValues(_ name: String?, on connection: Int) async throws -> Values {
        try await holding(.room, on: connection) {
            guard let name, name != "room" else {
                await node.waitForSharedSession()
                return try await requireRoom().standingSession("room").values
            }
            let session: Session = try await session(name)
            try await session.join()
            return session.values
        }
    }
}

extension ValueInfo {
    init(_ key: String, _ value: Value?) {
        let hex: String? = value.flatMap { $0.text == nil ? hexadecimal($0.bytes) : nil }
        self.init(
            key: key,
            value: hex ?? value?.text,
            encoding: hex == nil ? nil : "hex",
            revision: value?.revision.description
        )
    }

    /// Encodes a value in hexadecimal, whatever it contains.
    package init(key: String, bytes: [UInt8]) {
        self.init(key: key, value: hexadecimal(bytes), encoding: "hex")
    }
}
