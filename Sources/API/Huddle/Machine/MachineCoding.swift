import MeshSession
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

    static let tooMuchUnmerged: HuddleError = HuddleError(
        .refused,
        "this side holds \(MachineLimits.backlogBytes >> 10) KiB of commands that the primary side lacks, and takes no more",
        hint: "reconnect to the primary side, or call Room.adoptPrimary() if it is gone for good"
    )

    static func upgradeNeeded(to version: UInt32, from own: UInt32) -> HuddleError {
        HuddleError(
            .upgradeNeeded,
            "the state has version \(version), and this program knows only \(own)",
            hint: "upgrade this program"
        )
    }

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
