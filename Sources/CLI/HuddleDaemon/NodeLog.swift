package import Huddle
import MeshWire

/// Connects a node's log events to the command's log.
package enum NodeLog {
    /// What to do when two machines use one identity.
    static let cloneAdvice: String =
        "on the copy, run 'huddle down', delete the file that 'huddle keys path' shows, "
        + "and start it again; then restart the original if it has lost its room"

    /// Makes a node write a line for each event, with the names that the command remembers.
    package static func attach(
        to configuration: inout NodeConfiguration,
        write: @escaping @Sendable (String) -> Void
    ) {
        configuration.offlineName = { [places = configuration.places] in
            KnownKeys(in: places).name(of: $0)
        }
        configuration.logHandler = { event in
            write(event.kind == .duplicateIdentity ? "\(event); \(cloneAdvice)" : "\(event)")
        }
    }
}
