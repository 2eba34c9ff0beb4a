package import MeshWire

/// What the log drives: equal entries in equal order give equal states on every process.
///
/// A value: the core copies it cheaply for checkpoints and never applies what is not committed.
package protocol StateMachine: Sendable {
    /// Applies a committed command and answers with the bytes its origin gets back, at most 1 KiB.
    ///
    /// Called once for each (origin, sequence), in log order, with a verified signature.
    mutating func apply(_ command: Command, at position: Position) -> [UInt8]

    /// Takes note of a committed view; `departed` left by LEAVE or kick, others not listed are absent.
    mutating func install(_ view: View, departed: [ProcessID], at position: Position)

    /// Whether what the first result promised the origin of `command` holds with the second.
    ///
    /// Both branches ran the command and the second's won; if not, the first is reported as
    /// discarded. A result that was trimmed is `nil`: say no if the two might differ.
    func isSameOutcome(of command: Command, _ left: [UInt8]?, _ right: [UInt8]?) -> Bool

    /// Decides what becomes of a branch that lost a merge (`30-consensus.md` §9).
    ///
    /// Asked of the winner's leader alone, of the state with all that stands before the merge entry,
    /// the view of all included.
    func plan(_ branch: LosingBranch) -> MergePlan

    /// Returns a planner that does the same in steps.
    func planner(for branch: LosingBranch) -> any MergePlanner

    /// Keeps a page for the next merge entry, at least until a command of a later view is applied.
    mutating func stage(_ page: any Page, at position: Position)

    /// Takes over what ``plan(_:)`` made; called on every replica, in log order.
    ///
    /// `buried` are the tags of processes that left for good on the losing branch. Bytes that are no
    /// patch change nothing, alike on every replica.
    mutating func merge(_ patch: [UInt8], buried: [UInt64], at position: Position)

    /// The canonical bytes of the state, without its pages: equal histories give equal bytes.
    func snapshot() -> [UInt8]

    /// The pages that ``snapshot()`` names.
    var pages: [any Page] { get }

    /// About the size of the snapshot with its pages; cheaper to get than either.
    var transferBytes: Int { get }

    /// Reads and hashes a page.
    func page(decoding bytes: [UInt8]) throws(WireError) -> any Page

    /// Replaces the state by the one these bytes describe; called on a pristine machine.
    mutating func restore(from bytes: RawSpan) throws(WireError)

    /// The same for bytes that may name pages; asks for all of them at once, and throws without them.
    mutating func restore(from bytes: RawSpan, pages: PageLookup) throws(WireError)
}

/// Plans a merge in steps that are short enough for one turn of a node.
package protocol MergePlanner: Sendable {
    /// Returns `nil` until the plan is complete.
    mutating func step() -> MergePlan?
}

/// A branch as the state machine of the winner sees it: two states and what led from one to the other.
package struct LosingBranch: Sendable {
    /// The state where the branches parted; `nil` if nobody has it any more.
    package var base: (any StateMachine)?
    /// The state at the losing branch's end.
    package var state: any StateMachine
    /// The members of the losing view.
    package var members: [ProcessID]
    /// Tags of processes that left for good on the losing branch.
    package var buried: [UInt64]
    /// Its commands since the fork that the winner did not run, in their order, as far as its log
    /// still had them.
    package var commands: [BranchCommand]
    /// Its commands that the winner has run as well, because their origins retried them there.
    package var repeated: [RepeatedCommand] = []
    /// Which entries of each branch the other contains.
    package var history: SharedHistory = SharedHistory()
    /// The epoch of the losing view.
    package var epoch: Epoch = .zero
    /// The members of the winning view; a view that is out of date shares some with the other one.
    package var winners: [ProcessID] = []
    /// Whether both branches have been primary, so that the loser's final commands merge like any others.
    ///
    /// Otherwise the winner has every final command that was answered, and must take over no other.
    package var hasRivalPrimary: Bool = false
    /// The final commands that only the loser has applied and nobody was told of, as far as its log had them.
    package var abandoned: [Command] = []

    /// A command that both branches have run.
    package struct RepeatedCommand: Sendable {
        /// `nil` if neither log has it any more.
        package let command: Command?
        /// `nil` if the winner has forgotten the command, and so only may have run it.
        package let onWinner: Position?
        /// `nil` if the loser has forgotten the command, and so only may have run it.
        package let onLoser: Position?
        /// Its results on either branch, as far as they are still known.
        package let results: [[UInt8]]
        /// Whether its origin is a member of the losing view.
        package var isOriginOnLoser: Bool = false
    }

    /// A command and what it gave.
    package struct BranchCommand: Sendable {
        /// Where it stood in the losing branch.
        package var position: Position
        /// What was asked.
        package var command: Command
        /// Its result there; `nil` if its origin had the answer, so that it was trimmed.
        package var result: [UInt8]?
    }
}

/// What a merge does to the winner's state.
package struct MergePlan: MergePlanner {
    /// The fate of each command of the branch, in their order.
    package var outcomes: [MergeOutcome]
    /// For ``StateMachine/merge(_:buried:at:)``; empty if nothing changes.
    package var patch: [UInt8]
    /// The pages that the patch names and the winner's state lacks; see ``StateMachine/stage(_:at:)``.
    package var pages: [any Page] = []

    /// A plan.
    package init(outcomes: [MergeOutcome], patch: [UInt8]) {
        self.outcomes = outcomes
        self.patch = patch
    }

    package func step() -> MergePlan? { self }
}

extension StateMachine {
    /// Equal bytes mean the same.
    package func isSameOutcome(of command: Command, _ left: [UInt8]?, _ right: [UInt8]?) -> Bool {
        left == right
    }

    // A machine whose state stays small has no pages.

    package var pages: [any Page] { [] }

    package var transferBytes: Int { snapshot().count }

    package func page(decoding bytes: [UInt8]) throws(WireError) -> any Page {
        throw .invalid(at: 0)
    }

    package mutating func restore(from bytes: RawSpan, pages: PageLookup) throws(WireError) {
        try restore(from: bytes)
    }

    package func planner(for branch: LosingBranch) -> any MergePlanner { plan(branch) }

    package mutating func stage(_ page: any Page, at position: Position) {
        preconditionFailure("a machine that decodes pages stages them too")
    }
}
