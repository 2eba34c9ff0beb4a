public import FoundationEssentials
public import MeshFaults
public import MeshWire

extension HuddleError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
    /// The hint.
    public var recoverySuggestion: String? { hint }
}

extension JoinError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
    /// The hint.
    public var recoverySuggestion: String? { hint }
}

extension MessengerError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}

extension PostError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}

extension ValueError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}

extension GroupSessionError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}

extension JournalError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}

extension ArbiterError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}

extension EligibilityDiagnosis: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}

extension FaultSyntaxError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}

extension WireError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { "malformed data: \(self)" }
}
