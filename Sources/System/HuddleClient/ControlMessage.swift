/// The limits of the control socket, whose protocol <doc:ControlSocket> describes.
package enum ControlMessage {
    /// The longest line, its newline included: an activity of 64 KiB has a place in it as JSON.
    package static let lineBytesMaximum = 1 << 17
    /// Connections a node serves at a time.
    package static let connectionsMaximum = 4096
    /// Requests of one connection that may wait for their answers.
    package static let pendingMaximum = 256
}

/// Why a request failed, in words for a person and a code for a program.
package struct ControlFailure: Error, Codable, Hashable, Sendable {
    /// A stable word, such as `noRoom`.
    package var code: String
    /// What went wrong and why, in one sentence without a stop.
    package var message: String
    /// What to try next.
    package var hint: String?
    /// The exit code of the command that asked (`00-overview.md`, "The command line").
    package var exit: Int32
    /// Further facts, such as the current revision of a value.
    package var details: JSON?
    /// `true` if the request's outcome is unknown, and `false` if it was refused unread and can be sent again.
    package var mayTakeEffect: Bool?

    package init(
        _ code: String,
        _ message: String,
        hint: String? = nil,
        exit: Int32 = 1,
        details: JSON? = nil
    ) {
        self.code = code
        self.message = message
        self.hint = hint
        self.exit = exit
        self.details = details
    }

    /// Decodes a failure; `exit` is absent from the output of `--json`.
    package init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        code = try fields.decode(String.self, forKey: .code)
        message = try fields.decode(String.self, forKey: .message)
        hint = try fields.decodeIfPresent(String.self, forKey: .hint)
        exit = try fields.decodeIfPresent(Int32.self, forKey: .exit) ?? 1
        details = try fields.decodeIfPresent(JSON.self, forKey: .details)
        mayTakeEffect = try fields.decodeIfPresent(Bool.self, forKey: .mayTakeEffect)
    }
}

extension ControlFailure {
    /// A malformed request.
    package static func request(_ message: String) -> ControlFailure {
        ControlFailure("request", message, exit: 2)
    }
}
