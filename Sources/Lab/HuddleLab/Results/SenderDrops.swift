/// Decides which undelivered fast messages a sender dropped before they reached the link.
///
/// A node reports how many it dropped on each link, ten times a second. Each drop is assigned to the
/// latest undelivered message that was due by then and uses that link, as a request or as a reply.
struct SenderDrops {
    struct Message: Hashable {
        let workload: Int
        let pair: NodePair
        let number: Int
    }

    private var dropped: Set<Message> = []

    init(_ records: [Record], undelivered: [Message], workloads: [Workload]) {
        func dueTime(_ message: Message) -> Double {
            workloads[message.workload].dueTime(of: message.number)
        }
        // For each link, the messages that are not yet due, with the earliest last.
        var later: [NodePair: [Message]] = [:]
        for message in undelivered.sorted(by: { dueTime($0) > dueTime($1) }) {
            later[message.pair, default: []].append(message)
            guard workloads[message.workload].kind == .echo else { continue }
            later[NodePair(from: message.pair.to, to: message.pair.from), default: []].append(
                message
            )
        }
        var candidates: [NodePair: [Message]] = [:]
        for record in records {
            guard case .dropped(let receiver, var count) = record.event else { continue }
            let link: NodePair = NodePair(from: record.node, to: receiver)
            while let message = later[link]?.last, dueTime(message) <= record.time {
                later[link]?.removeLast()
                candidates[link, default: []].append(message)
            }
            while count > 0, let message = candidates[link]?.popLast() {
                if dropped.insert(message).inserted { count -= 1 }
            }
        }
    }

    func contains(_ message: Message) -> Bool { dropped.contains(message) }
}
