/// A state that every participant computes from the same commands in the same order.
///
/// It must be a value type that encodes all its properties. See <doc:StateMachines>.
public protocol ReplicableState: Codable, Sendable {
    /// A request to change the state.
    associatedtype Command: Codable & Sendable
    /// What a command returns to the program that submitted it.
    associatedtype Output: Sendable = Void

    /// Distinguishes this state machine from others; the type's name by default.
    static var machineName: String { get }
    /// Replicas stop when they meet a higher version than their own; 1 by default.
    static var machineVersion: UInt32 { get }

    /// Changes the state, or throws to refuse the command, which undoes any change.
    ///
    /// It runs more than once for each command, so it must depend only on the state and the command, and do nothing else.
    mutating func apply(_ command: Command) throws -> Output
}

extension ReplicableState {
    /// The type's name, without its module.
    public static var machineName: String { String(describing: Self.self) }
    /// The first version.
    public static var machineVersion: UInt32 { 1 }
}

/// Reports that a merge has undone commands of the side that lost it.
public struct Reversal<Command: Sendable>: Identifiable, Sendable {
    /// The same on all replicas and after a restart.
    public let id: String
    /// The command that was refused when it was applied again, or `nil` if the commands could not be recovered.
    public let command: Command?
    /// At most this many commands are affected; 1 if there is a ``command``.
    public let count: Int
    /// The description of the refusal, or of the loss.
    public let reason: String
}
