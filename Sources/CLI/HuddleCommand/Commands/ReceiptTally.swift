import Huddle
import HuddleConsole
import HuddleControl

/// Adds up what each member has confirmed of the messages of one `huddle publish`.
struct ReceiptTally {
    private struct Entry {
        /// With the worst of its final outcomes.
        var total: PublishReceipt.Recipient
        /// The number of requests whose outcome is not known yet.
        var pending: Int = 0
        var isLosing: Bool = false
    }

    private let isAddressed: Bool
    private var entries: [Entry] = []
    private var isUnheard: Bool = false

    init(isAddressed: Bool) { self.isAddressed = isAddressed }

    /// Whether messages are queued for a member that has read earlier ones, or that may be the only reader.
    var expectsMore: Bool {
        let hasReader: Bool = entries.contains { $0.total.count > 0 }
        return entries.contains { $0.pending > 0 && ($0.total.count > 0 || !hasReader) }
    }

    /// Adds a response, or else the outcomes that it has left pending; returns a warning for each new loss.
    mutating func add(_ receipts: [PublishReceipt.Recipient], isResponse: Bool) -> [String] {
        var warnings: [String] = receipts.compactMap { add($0, isResponse: isResponse) }
        guard isResponse, !isAddressed else { return warnings }
        let hasNoReader: Bool = receipts.allSatisfy { $0.outcome == .noSubscriber }
        if !exchange(&isUnheard, with: hasNoReader), hasNoReader, warnings.isEmpty {
            warnings.append("no member has a subscriber, so messages are being dropped")
        }
        return warnings
    }

    /// The outcome for each member after `messageCount` messages.
    func totals(after messageCount: Int) -> [PublishReceipt.Recipient] {
        entries.map { entry in
            var total: PublishReceipt.Recipient = entry.total
            if entry.pending > 0, total.outcome != .failed { total.outcome = .pending }
            // A member that came or went has confirmed only the requests that included it.
            if total.outcome == .received, total.count < messageCount {
                total.outcome = .noSubscriber
            }
            return total
        }
    }

    private mutating func add(_ receipt: PublishReceipt.Recipient, isResponse: Bool) -> String? {
        let known: Int? = entries.firstIndex { $0.total.fingerprint == receipt.fingerprint }
        let index: Int = known ?? entries.count
        if known == nil {
            entries.append(Entry(total: receipt))
            (entries[index].total.outcome, entries[index].total.count) = (.received, 0)
        }
        entries[index].total.count += receipt.count
        entries[index].pending += receipt.outcome == .pending ? 1 : isResponse ? 0 : -1
        guard receipt.outcome != .pending else { return nil }
        if entries[index].total.outcome != .failed, receipt.outcome != .received {
            entries[index].total.outcome = receipt.outcome
        }
        let isLoss: Bool =
            receipt.outcome == .failed
            || receipt.outcome == .noSubscriber && (isAddressed || entries[index].total.count > 0)
        guard !exchange(&entries[index].isLosing, with: isLoss), isLoss else { return nil }
        return receipt.outcome == .failed
            ? "messages are not being delivered to \(receipt.name.printable)"
            : "\(receipt.name.printable) has no subscriber, so its messages are being dropped"
    }
}
