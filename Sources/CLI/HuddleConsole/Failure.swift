import Huddle
package import HuddleClient

/// Why a command ends without having done its work: what, why, what to try, and the exit code.
package typealias Failure = ControlFailure

extension ControlFailure {
    /// A command line that cannot be understood; `command` is whose help is named.
    package static func usage(
        _ message: String,
        hint: String? = nil,
        command: String? = nil
    ) -> Failure {
        let help = command.map { "huddle \($0) --help" } ?? "huddle help"
        return Failure(
            "usage",
            message,
            hint: hint.map { "\($0)\($0.hasSuffix("?") ? "" : ";") see '\(help)'" }
                ?? "see '\(help)'",
            exit: ExitCode.usage
        )
    }

    /// The failure as an answer under `--json`.
    package var json: JSON {
        [
            "error": .record([
                "code": .string(code),
                "message": .string(message),
                "hint": hint.map(JSON.string),
                "details": details,
                "mayTakeEffect": mayTakeEffect.map(JSON.bool),
            ])
        ]
    }
}

/// The exit codes of `huddle` (`00-overview.md`, "The command line").
package enum ExitCode {
    package static let success: Int32 = 0
    package static let failure: Int32 = 1
    /// A command line or a file that cannot be understood.
    package static let usage: Int32 = 2
    /// An expectation did not hold.
    package static let expectation: Int32 = 3
    /// Nobody answered in time.
    package static let unreachable: Int32 = 4
    /// This machine cannot run it.
    package static let unsupported: Int32 = 77
}
