/// Prints `message` and ends the process.
///
/// Optimized builds drop the message of `preconditionFailure`, so this is the package's only `fatalError`.
func stopProcess(_ message: String) -> Never { fatalError("huddle: \(message)") }
