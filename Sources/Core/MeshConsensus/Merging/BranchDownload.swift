import MeshWire

/// Reads the branches that a leader is handed, and fetches their pages.
struct BranchDownload: Sendable {
    enum Step {
        case waiting, malformed
        case complete(HandedBranch)
    }

    private var current: (branch: Message.Branch, source: ProcessID)?
    /// Outlasts an attempt, so that a large branch gets through a slow link in several.
    private var pages: PageDownload = PageDownload()
    private var progressAt: Instant = .zero
    private var resendAt: Instant = .zero

    var isRunning: Bool { current != nil }
    var source: ProcessID? { current?.source }
    var fetchedBytes: Int { pages.fetchedBytes }
    var deadline: Instant { isRunning ? resendAt : .distantFuture }

    mutating func start(
        _ branch: Message.Branch,
        from source: ProcessID,
        _ context: inout Context
    ) -> Step {
        if branch.pages.isEmpty {
            pages.restart()
        } else {
            pages = PageDownload(reusing: branch.pages)
        }
        current = (branch, source)
        return advance(&context)
    }

    mutating func cancel() { current = nil }

    /// Returns `nil` if the page is not awaited.
    mutating func receivePage(
        _ bytes: [UInt8],
        from source: ProcessID,
        _ context: inout Context
    ) -> Step? {
        guard current?.source == source, pages.receive(bytes, context) else { return nil }
        return advance(&context)
    }

    mutating func tick(_ context: inout Context) {
        guard let source = current?.source, context.now >= resendAt else { return }
        guard context.now - progressAt < context.timeout(.learning, for: source) else {
            return cancel()
        }
        resendAt = context.now + context.timeout(.chunkResend, for: source)
        pages.retry(from: source, &context)
    }

    private mutating func advance(_ context: inout Context) -> Step {
        guard let (branch, source) = current else { return .waiting }
        if !pages.isWaiting {
            let handed: HandedBranch? = try? HandedBranch(branch, pristine: context.log.pristine) {
                pages.lookUp($0, in: context.log)
            }
            if !pages.isWaiting {
                self = BranchDownload()
                return handed.map(Step.complete) ?? .malformed
            }
        }
        progressAt = context.now
        resendAt = context.now + context.timeout(.chunkResend, for: source)
        pages.requestMore(from: source, &context)
        return .waiting
    }
}
