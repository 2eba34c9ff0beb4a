import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet
import MeshWire

/// Everybody sends to everybody on both lanes at once, and what came is held against what was sent.
@MainActor
struct DemoTraffic {
    /// What the traffic amounted to.
    struct Word {
        var reliable = 0
        var reliableMedian = Duration.zero
        var reliableMaximum = Duration.zero
        var fastSent = 0
        var fastPercent = 0.0
        var fastMedian = Duration.zero
        var warning: String?
    }

    let stage: DemoStage
    let nodes: [DemoNode]

    /// Reliable messages of each node.
    private let reliableCount = 40
    /// Fast messages of the first node, 60 a second.
    private let fastCount = 120

    /// Starts the session at the first node and joins it at the others.
    func open() throws(Failure) {
        try nodes[0].ask(.startSession(activity: "demo"))
        for node in nodes.dropFirst() {
            try stage.wait("\(node.name) to see the session", within: .seconds(5)) {
                () throws(Failure) in try join(node)
            }
        }
        // A message goes to those whom its sender knows, so everybody must know everybody.
        try stage.wait("all participants to see each other", within: .seconds(5)) {
            () throws(Failure) in try areAllKnown() ? true : nil
        }
        for node in nodes {
            try node.ask(.openMessages(session: "demo", channel: "news", lane: "reliable"))
            try node.ask(.openMessages(session: "demo", channel: "cursor", lane: "fast"))
        }
    }

    private func areAllKnown() throws(Failure) -> Bool {
        for node in nodes {
            let sessions = try node.ask(.sessions).decode(SessionList.self).sessions
            let demo = sessions.first { $0.activity == "demo" }
            guard demo?.participants.count == nodes.count else { return false }
        }
        return true
    }

    /// Joins the session; `nil` if the node has not heard of it yet.
    private func join(_ node: DemoNode) throws(Failure) -> ControlReply? {
        do {
            return try node.ask(.joinSession(session: "demo"))
        } catch {
            guard error.code == "noSession" else { throw error }
            return nil
        }
    }

    /// Sends, waits for every confirmation, collects and checks.
    func run() throws(Failure) -> Word {
        var requests: [(DemoNode, ControlClient.Pending)] = []
        var sent = 0
        let withheldBefore: Int = try withheldCount()
        let began = SystemClock.now()
        // 2 s: a fast message each sixtieth of a second, the reliable ones spread between them.
        for tick in 0..<fastCount {
            try Signals.check()
            let due = began + .nanoseconds(Int64(tick) * 16_666_667)
            while SystemClock.now() < due { usleep(500) }
            requests.append((nodes[0], try send(tick, from: nodes[0], "cursor", lane: "fast")))
            while sent < reliableCount * (tick + 1) / fastCount {
                for node in nodes {
                    requests.append((node, try send(sent, from: node, "news", lane: "reliable")))
                }
                sent += 1
            }
        }
        // A reliable send answers when every recipient has acknowledged.
        for (node, request) in requests {
            try node.control.answer(to: request, within: .seconds(20))
        }
        usleep(200_000)
        return try check(withheld: max(0, withheldCount() - withheldBefore))
    }

    /// Sends one message from the first node, and waits until the other nodes have it.
    func greet() throws(Failure) {
        let listeners: ArraySlice<DemoNode> = nodes.dropFirst()
        for node in listeners {
            try node.ask(.openMessages(session: "demo", channel: "greeting", lane: "reliable"))
        }
        // The response is not awaited, because it also waits for participants that are out of reach.
        _ = try send(0, from: nodes[0], "greeting", lane: "reliable")
        for node in listeners {
            try stage.wait("\(node.name) to receive a message", within: .seconds(10)) {
                () throws(Failure) in
                try received(by: node, "greeting", lane: "reliable").isEmpty ? nil : true
            }
        }
    }

    /// Returns how many fast messages the first node has dropped instead of sending them.
    private func withheldCount() throws(Failure) -> Int {
        let peers: [PeerInfo] = try nodes[0].ask(.peers).decode(PeerList.self).peers
        return peers.reduce(0) { $0 + Int($1.fastMessagesWithheld ?? 0) }
    }

    private func check(withheld: Int) throws(Failure) -> Word {
        var word = Word()
        var ages: [Duration] = []
        for node in nodes {
            let bySender = try received(by: node, "news", lane: "reliable")
            guard bySender.count == nodes.count - 1 else {
                throw Failure(
                    "claim",
                    "\(node.name) received messages from \(bySender.count) senders; "
                        + "expected \(nodes.count - 1)"
                )
            }
            for messages in bySender.values {
                guard messages.map(\.ordinal) == Array(0..<reliableCount) else {
                    throw Failure(
                        "claim",
                        "\(node.name) found duplicate, reordered or missing reliable "
                            + "messages: \(messages.map(\.ordinal))"
                    )
                }
                ages += messages.map(\.age)
            }
        }
        word.reliable = ages.count
        word.reliableMedian = median(ages)
        word.reliableMaximum = ages.max() ?? .zero

        var fastAges: [Duration] = []
        for node in nodes.dropFirst() {
            let messages =
                try received(by: node, "cursor", lane: "fast").values.first ?? []
            let ordinals = messages.map(\.ordinal)
            guard zip(ordinals, ordinals.dropFirst()).allSatisfy({ $0 < $1 }) else {
                throw Failure("claim", "\(node.name) received an unreliable message out of order")
            }
            fastAges += messages.map(\.age)
        }
        let delivery = FastDelivery(
            offered: fastCount * (nodes.count - 1),
            withheld: withheld,
            arrived: fastAges.count
        )
        try delivery.check()
        word.fastSent = fastCount
        word.fastPercent = delivery.percentArrived
        word.fastMedian = median(fastAges)
        word.warning = delivery.warning
        return word
    }

    /// One message as it came.
    private struct Received {
        var ordinal: Int
        var age: Duration
    }

    private func received(
        by node: DemoNode,
        _ channel: String,
        lane: JSON
    ) throws(Failure) -> [String: [Received]] {
        let answer = try node.ask(.listMessages(session: "demo", channel: channel, lane: lane))
        var bySender: [String: [Received]] = [:]
        for message in try answer.decode(MessageList.self).messages {
            let parts = message.text.split(separator: "@")
            guard parts.count == 2, let ordinal = Int(parts[0]), let sent = Int64(parts[1])
            else { throw Failure("claim", "\(node.name) received a message that was never sent") }
            bySender[message.from, default: []].append(
                Received(ordinal: ordinal, age: .nanoseconds(message.at - sent))
            )
        }
        return bySender
    }

    /// Sends a message that holds its ordinal and the time, by the clock that all nodes share.
    private func send(
        _ ordinal: Int,
        from node: DemoNode,
        _ channel: String,
        lane: JSON
    ) throws(Failure) -> ControlClient.Pending {
        let text: String = "\(ordinal)@\(SystemClock.now().nanoseconds)"
        return try node.control.send(
            .sendMessage(session: "demo", channel: channel, lane: lane, text: text, key: 1)
        )
    }
}
