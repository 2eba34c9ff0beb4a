import MeshWire

/// Works out a merge entry in bounded steps, while the winner appends no entries.
struct MergeJob: Sendable {
    /// The most pages that one step turns into entries.
    private static let pagesPerStep: Int = 256

    private var record: MergeRecord
    /// Where the commands that the planner decides on are in the record.
    private let planned: [Int]
    private var planner: any MergePlanner
    private var plan: MergePlan?

    init(_ record: MergeRecord, planned: [Int], planner: any MergePlanner) {
        self.record = record
        self.planned = planned
        self.planner = planner
    }

    /// Does one step of a plan that is only tried, and returns the pages that the log lacks for it.
    mutating func rehearse() -> [any Page]? { planner.step()?.pages }

    /// Does one step, and returns the record once `pages` has an entry for each page of the plan.
    ///
    /// `pages` continues the winner's log in its last view. Members stage what precedes a new view
    /// and switch to it in one step, so nobody installs a merge without its pages.
    mutating func advance(pages: inout Log, digest: ([UInt8]) -> Digest) -> MergeRecord? {
        if plan == nil { plan = planner.step() }
        guard let plan else { return nil }
        for page in plan.pages.dropFirst(pages.entries.count).prefix(Self.pagesPerStep) {
            let position: Position = Position(epoch: pages.base.epoch, index: pages.head + 1)
            pages.append(Entry(position: position, page: page), digest: digest)
        }
        guard pages.entries.count == plan.pages.count else { return nil }
        for (place, outcome) in zip(planned, plan.outcomes) {
            record.commands[place].outcome = outcome
        }
        record.patch = plan.patch
        record.omitOldCommands()
        return record
    }
}
