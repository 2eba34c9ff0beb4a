import MeshWire
import MessageCoding

/// Encodes the values of a state machine, with errors that name their subject.
enum MachineCoding {
    static func encode(
        _ value: some Encodable,
        as subject: String,
        limit: Int = .max
    ) throws(HuddleError) -> [UInt8] {
        let bytes: [UInt8]
        do { bytes = try MessageEncoder().encoded(value) } catch {
            throw HuddleError(.coding, "cannot encode \(subject)\(describe(error))")
        }
        guard bytes.count <= limit else {
            throw HuddleError(
                .tooLarge,
                "\(subject) is too large: \(bytes.count) bytes, the limit is \(limit)"
            )
        }
        return bytes
    }

    static func decode<Value: Decodable>(
        _ bytes: [UInt8],
        as subject: String
    ) throws(HuddleError) -> Value {
        do { return try MessageDecoder().decoded(from: bytes) } catch {
            throw HuddleError(
                .coding,
                "cannot decode \(subject)\(describe(error))",
                hint: "run the same version of the program on all members"
            )
        }
    }

    private static func describe(_ problem: CodingProblem) -> String {
        let place: String =
            problem.path.isEmpty ? "" : " at '\(SafeText.clean(problem.path, toBytes: 256))'"
        return "\(place): \(SafeText.clean(problem.reason, toBytes: 512))"
    }
}

extension HuddleError {
    static let diverged: HuddleError = HuddleError(
        .diverged,
        "the same commands have given different states",
        hint: "check that apply uses no clock, random number or order of a set or dictionary, "
            + "and that the state encodes all its properties"
    )

    /// The session's log belongs to another state machine, or with `nil` to none.
    static func otherMachine(_ name: String?) -> HuddleError {
        let owner: String =
            name.map { "the state machine '\(SafeText.clean($0, toBytes: 255))'" }
            ?? "plain entries"
        return HuddleError(
            .refused,
            "the session's log is used for \(owner)",
            hint: "give each state machine its own session"
        )
    }
}
