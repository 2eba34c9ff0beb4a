extension MailboxSequence {
    /// Returns the same sequence, which keeps its producer alive.
    func retaining(_ producer: any AnyObject & Sendable) -> MailboxSequence {
        MailboxSequence(source: RetainingSource(source, producer: producer))
    }
}

private final class RetainingSource<Element: Sendable>: ElementSource {
    private let source: any ElementSource<Element>
    private let producer: any AnyObject & Sendable

    init(_ source: any ElementSource<Element>, producer: any AnyObject & Sendable) {
        self.source = source
        self.producer = producer
    }

    var skippedCount: Int { source.skippedCount }

    func pop() -> Element? { source.pop() }
    func popRest() -> [Element] { source.popRest() }
    func suspend(_ continuation: Wakeup) { source.suspend(continuation) }
    func interrupt() { source.interrupt() }
    func endIteration() { source.endIteration() }
}
