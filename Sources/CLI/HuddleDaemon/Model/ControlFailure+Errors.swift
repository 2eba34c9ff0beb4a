import GroupActivities
package import Huddle
package import HuddleClient

// What the node's errors are in the words of the control socket.
extension ControlFailure {
    /// An activity payload that repeats a key.
    package static let repeatedKey: ControlFailure = ControlFailure(
        "encoding",
        "the activity cannot be encoded: a key has two values",
        exit: 2
    )

    /// Converts any error that a request handler throws.
    init(describing error: any Error) {
        switch error {
        case let error as ControlFailure: self = error
        case let error as HuddleError: self.init(error)
        case let error as JoinError: self.init(error)
        case let error as MessengerError: self.init(error)
        case let error as ValueError: self.init(error)
        case JSONError.repeatedKey: self = .repeatedKey
        case ActivationError.tooLarge(let field, let size, let limit):
            self.init(
                "tooLarge",
                "the activity's \(field) is too large: \(size) bytes, the limit is \(limit)",
                exit: 2
            )
        case ActivationError.encoding(let what, let path):
            self.init("encoding", "the activity cannot be encoded at '\(path)': \(what)", exit: 2)
        case let error as CampaignError:
            self.init("campaign", error.errorDescription ?? "\(error)", exit: 2)
        default: self.init("encoding", "\(error)", exit: 2)
        }
    }

    /// The failure in the words of the control socket.
    private init(_ error: HuddleError) {
        // A script must not take an unknown outcome for a refusal.
        let isUnanswered: Bool =
            error.kind == .timedOut || error.kind == .suspended && error.mayTakeEffect
        let exit: Int32 = isUnanswered ? 4 : 1
        self.init(
            error.kind.code,
            error.description,
            hint: error.commandHint ?? error.hint,
            exit: exit
        )
        if error == .lockTaken { details = ["isTaken": true] }
        if error.mayTakeEffect { mayTakeEffect = true }
    }

    package init(_ error: JoinError) {
        self.init(error.code, error.description, hint: error.commandHint, exit: error.exitCode)
    }

    private init(_ error: MessengerError) {
        let code =
            switch error {
            case .tooLarge: "tooLarge"
            case .badChannel: "badChannel"
            case .tooManyValues: "tooManyValues"
            case .sessionInvalidated: "notJoined"
            case .encoding: "encoding"
            case .notDelivered: "notDelivered"
            case .deadlineExceeded: "deadlineExceeded"
            case .cancelled: "cancelled"
            }
        self.init(code, error.description)
    }

    private init(_ error: ValueError) {
        switch error {
        case .failed(let inner): self.init(inner)
        case .conflict(let current):
            self.init(
                "conflict",
                error.description,
                hint: current == nil
                    ? "it may have been deleted; 'huddle values set KEY VALUE --if-absent' creates it"
                    : "read the current value with 'huddle values get KEY', then try again",
                details: ["current": current.map { .string($0.description) } ?? .null]
            )
        case .tooLarge: self.init("tooLarge", error.description)
        case .full: self.init("full", error.description)
        case .wrongKind: self.init("wrongKind", error.description)
        }
    }
}
