public import FoundationEssentials

extension SimulationError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}
