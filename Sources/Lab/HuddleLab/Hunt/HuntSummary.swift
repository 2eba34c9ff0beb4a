/// The outcome of a hunt; also the output of `--json`.
package struct HuntSummary: Codable, Sendable {
    /// A schedule on which a check fails.
    package struct Finding: Codable, Sendable {
        package let seed: UInt64
        /// The outcome of that check on the smallest schedule.
        package var check: Check?
        package let originalFaultCount: Int
        /// The random faults that are left, as timeline entries.
        package var faults: [String] = []
        /// How often the smallest schedule was run again, and how often the check failed then.
        package var replays: Int = 0
        package var failedReplays: Int = 0
        package let folder: String
        package let replay: String
    }

    package let name: String
    package let backend: BackendKind
    package let firstSeed: UInt64
    /// The runs of the search that passed.
    package var passedRuns: Int = 0
    /// The runs of the search that broke off, or in which a fault did nothing; they do not count.
    package var invalidRuns: Int = 0
    /// Why the last of those was invalid.
    package var lastProblem: String?
    /// The passed runs in which the machine did not keep the requested times.
    package var lateRuns: Int = 0
    /// The last other warning about a run that passed.
    package var lastWarning: String?
    /// A check that fails in every run without faults, and in no run with them.
    package var failureWithoutFaults: Check?
    package var finding: Finding?
    package var isInterrupted: Bool = false
}
