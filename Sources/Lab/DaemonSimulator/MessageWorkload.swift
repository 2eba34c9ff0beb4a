import Huddle
import HuddleClient
import MeshCrypto
import MeshWire

/// Programs that publish, post and subscribe, and that hang, drain, disconnect and get replaced.
final class MessageWorkload: Workload {
    /// One request, whose messages are the numbers in `range`.
    private final class Batch {
        let (program, topic): (Program, Topic)
        let range: Range<Int>
        let time: Duration
        let level: String
        /// The members that its node knew, or the one that it is addressed to.
        let audience: [NodeID]
        let isAddressed: Bool
        var isPost: Bool = false
        var (isAnswered, isRefused): (Bool, Bool) = (false, false)
        /// The last word on each recipient, by fingerprint.
        var outcomes: [String: String] = [:]
        /// The present members that its node did not know to be in the session, and that get no outcome.
        var outsiders: Set<NodeID> = []
        /// When a later request of its program was first confirmed by each recipient, by fingerprint.
        var overtakenAt: [String: Duration] = [:]

        init(
            of program: Program,
            on topic: Topic,
            _ range: Range<Int>,
            at time: Duration,
            level: String,
            audience: [NodeID],
            isAddressed: Bool
        ) {
            (self.program, self.topic, self.range, self.time) = (program, topic, range, time)
            (self.level, self.audience, self.isAddressed) = (level, audience, isAddressed)
        }
    }

    private final class Subscriber {
        let (program, topic): (Program, Topic)
        var openedAt: Duration?
        var (closedAt, hungUntil): (Duration?, Duration?)
        var received: Set<Int> = []
        /// The last message from each publishing program.
        var latest: [String: Int] = [:]
        var senders: [Stay] = []
        /// Until when its last gap event holds; that is until the next message.
        var gapUntil: Duration?
        var isInGap: Bool = false
        /// Once it drains, the batches that had been answered by then.
        var backlog: [Batch]?

        init(_ program: Program, _ topic: Topic) {
            (self.program, self.topic) = (program, topic)
        }

        var isOpen: Bool { closedAt == nil && backlog == nil && program.isActive }
    }

    private struct Topic: Equatable { let (session, channel): (String, String) }

    private let ledger: Ledger
    private let machines: [Machine]
    /// How long a silent member may delay the response to the others.
    private let haltLimit: Duration
    private let topics: [Topic]
    private var publishers: [(program: Program, topic: Topic, posts: Bool)] = []
    private var subscribers: [Subscriber] = []
    private var batches: [Batch] = []
    /// The index of each message's batch.
    private var batchIndices: [Int] = []
    private var unanswered: [Batch] = []
    /// By the name of the program and the `id` of the request.
    private var requests: [String: Batch] = [:]
    /// The subscribers that are to be replaced, and when.
    private var successors: [(subscriber: Subscriber, due: Duration)] = []
    private var lastHang: Duration = .seconds(-60)
    private var oneShotsLeft: Int
    private var oneShot: Program?

    init(_ machines: [Machine], hasDistantMember: Bool, ledger: Ledger) {
        // A distant member that is back is waited for, and needs many round trips to catch up.
        haltLimit = .seconds(hasDistantMember ? 25 : 10)
        (self.machines, self.ledger) = (machines, ledger)
        topics = [
            Topic(session: "room", channel: "log"), Topic(session: "room", channel: "jobs"),
            Topic(session: "game", channel: "log"),
        ]
        oneShotsLeft = ledger.happens(0.15) ? 18 : 0
    }

    func act(on machine: Machine) async {
        let own: [Subscriber] = subscribers.filter {
            $0.isOpen && $0.program.stay.machine === machine
        }
        if ledger.happens(own.isEmpty ? 0.05 : 0.004), let topic = ledger.pick(topics) {
            subscribe(to: topic, on: machine)
        }
        if ledger.happens(0.006), let subscriber = ledger.pick(own) { disturb(subscriber) }
        publishers.removeAll { !$0.program.isActive }
        let running = publishers.filter { $0.program.stay.machine === machine }
        if ledger.happens(running.isEmpty ? 0.05 : 0.004), let topic = ledger.pick(topics),
            let program = machine.connect("publisher")
        {
            // A post has no receipts, which the checks of a named session need.
            publishers.append((program, topic, topic.session == "room" && ledger.happens(0.4)))
        }
        for (program, topic, posts) in running
        where ledger.happens(0.25) && program.unansweredCount < 32 {
            await publish(with: program, on: topic, isPost: posts)
            if ledger.happens(0.005) { program.close() }
        }
        publishOnce(on: machine)
    }

    func step() async {
        for subscriber in subscribers where subscriber.hungUntil != nil {
            lastHang = ledger.now
            guard subscriber.hungUntil ?? .zero <= ledger.now else { continue }
            subscriber.hungUntil = nil
            if ledger.happens(0.4) { subscriber.program.isHung = false } else { close(subscriber) }
        }
        for (old, due) in successors where due <= ledger.now && old.isOpen {
            subscribe(to: old.topic, on: old.program.stay.machine)
        }
        successors.removeAll { $0.due <= ledger.now }
        // A request that has to join its session first is sent some time after it was made.
        for batch in unanswered where batch.topic.session != "room" && batch.program.isActive {
            let machine: Machine = batch.program.stay.machine
            guard machine.isResponsive else { continue }
            batch.outsiders.formUnion(await machine.presentMembers(outside: batch.topic.session))
        }
        unanswered.removeAll { $0.isAnswered || !$0.program.isActive }
        for batch in unanswered where ledger.now - batch.time > haltLimit {
            let publisher: Machine = batch.program.stay.machine
            var calm: [Machine] = machines.filter { $0.stay != nil && $0.calmFrom <= batch.time }
            if !mayWait(batch, among: calm) { calm = await publisher.knownMachines(among: calm) }
            ledger.require(
                mayWait(batch, among: calm),
                .noSharedFate,
                "\(describe(batch)) has waited for \(haltLimit)"
            )
        }
    }

    /// Whether a batch has a reason to wait; `calm` are the machines that no fault has touched since.
    private func mayWait(_ batch: Batch, among calm: [Machine]) -> Bool {
        let publisher: Machine = batch.program.stay.machine
        let readers: [Subscriber] = subscribers.filter {
            $0.topic == batch.topic && $0.program.stay.machine !== publisher
        }
        // A post has no receipts, so it takes a member that it has never heard from for a reader.
        let isUnread: Bool = readers.isEmpty && (!batch.isPost || calm.count == machines.count)
        // The stream may wait for its only reader, or for a slow one.
        let hasListener: Bool =
            readers.contains { reader in
                reader.isOpen && reader.openedAt ?? batch.time < batch.time
                    && calm.contains { $0 === reader.program.stay.machine }
            } || isUnread && calm.contains { $0 !== publisher }
        return batch.isAddressed || batch.topic.session != "room" || !hasListener
            || publisher.calmFrom > batch.time || lastHang >= batch.time
    }

    func finish() {
        for batch in batches where !batch.isRefused {
            let origin: Stay = batch.program.stay
            ledger.require(
                !batch.program.isActive || !batch.outcomes.values.contains("pending"),
                .outcomes,
                "\(describe(batch)) is pending for ever"
            )
            for subscriber in subscribers where subscriber.isOpen && subscriber.topic == batch.topic
            {
                let machine: Machine = subscriber.program.stay.machine
                guard let openedAt = subscriber.openedAt, openedAt < batch.time,
                    batch.audience.contains(machine.key),
                    !batch.range.allSatisfy(subscriber.received.contains)
                else { continue }
                let miss: String = "\(subscriber.program.name) has missed \(describe(batch))"
                // Nobody can tell of a node that died before any of its messages had arrived.
                let isKnown: Bool =
                    origin.isCurrent || subscriber.senders.contains { $0 === origin }
                // For a publisher, a subscription begins when it has learned of the subscriber's join.
                let isEarly: Bool =
                    batch.outsiders.contains(machine.key) && batch.time < openedAt + .seconds(4)
                ledger.require(
                    !batch.isAnswered || !isKnown || isEarly || subscriber.isInGap
                        || subscriber.gapUntil ?? .zero >= batch.time,
                    .gaps,
                    miss
                )
                let outcome: String? = batch.outcomes[machine.key.fingerprint]
                // A merge can replace a named session, whose subscribers then begin again.
                ledger.require(
                    outcome != "noSubscriber" || batch.topic.session != "room"
                        || batch.outsiders.contains(machine.key),
                    .subscriptions,
                    "\(miss), which was not sent to it"
                )
                ledger.require(
                    !batch.program.isActive
                        || !batch.isAddressed && batch.outsiders.contains(machine.key)
                        || outcome ?? "received" != "received",
                    .outcomes,
                    "\(miss), and its publisher was told \(outcome ?? "nothing")"
                )
            }
        }
    }

    // MARK: Subscribers

    private func subscribe(to topic: Topic, on machine: Machine) {
        guard let program = machine.connect("subscriber") else { return }
        let subscriber: Subscriber = Subscriber(program, topic)
        subscribers.append(subscriber)
        // No two channels of a session begin alike.
        let isPrefix: Bool = ledger.happens(0.3)
        let fields: KeyValuePairs<String, JSON?> = [
            "session": .string(topic.session),
            "channel": .string(isPrefix ? String(topic.channel.prefix(2)) : topic.channel),
            "prefix": .bool(isPrefix), "acknowledge": true,
        ]
        program.ask("messages.subscribe", fields) { [self] answer in
            if case .success = answer {
                subscriber.openedAt = ledger.now
            } else {
                close(subscriber)
            }
        }
        program.onEvent = { [self] kind, _ in
            if kind == "drained" { checkBacklog(of: subscriber) }
            if kind == "gap" { subscriber.isInGap = true } else { close(subscriber) }
        }
        program.onMessage = { [self] in receive($0, at: subscriber) }
    }

    private func receive(_ message: Message, at subscriber: Subscriber) {
        let number: Int = Int(String(decoding: message.payload, as: UTF8.self)) ?? 0
        let (source, reader): (Program, Program) = (
            batches[batchIndices[number]].program, subscriber.program
        )
        ledger.note("\(reader.name) ← message \(number)")
        let last: Int = subscriber.latest.updateValue(number, forKey: source.name) ?? -1
        ledger.require(
            last < number,
            .order,
            "\(reader.name) has read message \(number) after \(last)"
        )
        if exchange(&subscriber.isInGap, with: false) { subscriber.gapUntil = ledger.now }
        if last < 0 { subscriber.senders.append(source.stay) }
        subscriber.received.insert(number)
        reader.ask("messages.ack", ["subscription": 1, "count": 1])
    }

    /// Checks that a drained subscriber has what was sent to it before, unless a fault came between.
    private func checkBacklog(of subscriber: Subscriber) {
        let machine: Machine = subscriber.program.stay.machine
        for batch in subscriber.backlog ?? [] {
            let origin: Machine = batch.program.stay.machine
            guard let openedAt = subscriber.openedAt, openedAt < batch.time, origin !== machine,
                batch.audience.contains(machine.key), !batch.outsiders.contains(machine.key),
                max(origin.calmFrom, machine.calmFrom) <= batch.time
            else { continue }
            ledger.require(
                batch.range.allSatisfy(subscriber.received.contains),
                .subscriptions,
                "\(subscriber.program.name) was drained without \(describe(batch))"
            )
        }
    }

    private func drain(_ subscriber: Subscriber) {
        subscriber.backlog = batches.filter {
            $0.topic == subscriber.topic && $0.topic.session == "room" && $0.isAnswered
                && !$0.isRefused
        }
        subscriber.program.ask("messages.drain", ["subscription": 1])
    }

    /// Closes or drains a subscriber, or makes it hang; a successor may start while it does.
    private func disturb(_ subscriber: Subscriber) {
        if subscriber.openedAt != nil, ledger.happens(0.25) { return drain(subscriber) }
        guard subscriber.hungUntil == nil, ledger.happens(0.7) else { return close(subscriber) }
        ledger.note("\(subscriber.program.name) hangs")
        (subscriber.program.isHung, subscriber.hungUntil) = (
            true, ledger.now + ledger.seconds(1...6)
        )
        successors.append((subscriber, ledger.now + ledger.seconds(0.5...4)))
    }

    private func close(_ subscriber: Subscriber) {
        (subscriber.closedAt, subscriber.hungUntil) = (subscriber.closedAt ?? ledger.now, nil)
        subscriber.program.close()
    }

    // MARK: Publishers

    private func publish(with program: Program, on topic: Topic, isPost: Bool) async {
        let machine: Machine = program.stay.machine
        let target: NodeID? =
            ledger.happens(0.2) ? ledger.pick(machines.filter { $0 !== machine })?.key : nil
        let known: [NodeID] = await machine.members().keys.sorted()
        let batch: Batch = Batch(
            of: program,
            on: topic,
            batchIndices.count..<batchIndices.count + ledger.number(in: 1...3),
            at: ledger.now,
            level: isPost
                ? "delivered"
                : ledger.pick(["accepted", "delivered", "processed", "processed"]) ?? "",
            audience: target.map { [$0] } ?? known,
            isAddressed: target != nil
        )
        batch.isPost = isPost
        batch.outsiders = await machine.presentMembers(outside: topic.session)
        batchIndices += batch.range.map { _ in batches.count }
        batches.append(batch)
        unanswered.append(batch)
        // A merge can replace a named session. Its subscribers then count as absent for a moment, which
        // `undelivered` reports only of a member that was addressed.
        let wantsReceipts: Bool =
            batch.level != "accepted" || topic.session != "room" && target == nil
        let fields: KeyValuePairs<String, JSON?> = [
            "session": .string(topic.session), "channel": .string(topic.channel),
            "to": target.map { [.string($0.fingerprint)] },
            "confirm": isPost ? .none : .string(batch.level),
            "receipts": isPost ? .none : .bool(wantsReceipts),
        ]
        let payloads: [[UInt8]] = batch.range.map { Array("\($0)".utf8) }
        let conclude: (Program.Answer) -> Void = { [self] in
            batch.isAnswered = true
            if case .success(let body) = $0 {
                record(body, of: batch)
                checkOvertaking(by: batch)
            } else {
                batch.isRefused = true
            }
        }
        let id: Int64 =
            isPost
            ? program.post(fields, payloads: payloads, then: conclude)
            : program.ask("messages.publish", fields, payloads: payloads, then: conclude)
        requests["\(program.name) \(id)"] = batch
        program.onEvent = { [self, name = program.name] _, event in
            guard let batch = requests["\(name) \(event["request"] ?? .null)"] else { return }
            batch.isRefused = batch.isRefused || event["error"] != .none
            record(event, of: batch)
        }
    }

    /// Takes the outcomes in a response or an event, and checks those that claim success.
    private func record(_ body: JSON, of batch: Batch) {
        for entry in body["recipients"]?.elements ?? [] {
            let (key, outcome): (String, String) = (
                entry["fingerprint"]?.text ?? "", entry["outcome"]?.text ?? ""
            )
            // Only a failure follows for a post, so silence counts as a receipt.
            guard !batch.isPost || outcome != "pending" else { continue }
            let former: String? = batch.outcomes.updateValue(outcome, forKey: key)
            ledger.require(
                former ?? "pending" == "pending",
                .outcomes,
                "\(describe(batch)) is \(former ?? "") and then \(outcome) for \(key.prefix(8))"
            )
            let readers: [Subscriber] = subscribers.filter {
                $0.topic == batch.topic && $0.program.stay.machine.key.fingerprint == key
            }
            let count: Int = Int(entry["count"]?.whole ?? 0)
            let isTrue: Bool =
                batch.level == "processed"
                ? batch.range.prefix(count).allSatisfy { number in
                    readers.contains { $0.received.contains(number) }
                }
                : count == 0
                    || readers.contains { $0.closedAt ?? ledger.now >= batch.time - .seconds(45) }
            ledger.require(
                isTrue && (outcome != "received" || count == batch.range.count),
                .outcomes,
                "\(describe(batch)) counts as \(outcome), \(count), on \(key.prefix(8)), where nobody has it"
            )
        }
    }

    /// Checks that a response has not waited long after that of a later broadcast to the same reader.
    ///
    /// A stream keeps its order, so no fault or slow reader can explain such a wait.
    private func checkOvertaking(by batch: Batch) {
        guard !batch.isAddressed, batch.topic.session == "room" else { return }
        let earlier: [Batch] = unanswered.filter {
            $0.program === batch.program && $0.range.lowerBound < batch.range.lowerBound
                && (batch.level == "processed" || batch.level == $0.level)
        }
        for key in batch.outcomes.filter({ $0.value == "received" }).keys.sorted() {
            for other in earlier where other.overtakenAt[key] == nil {
                other.overtakenAt[key] = ledger.now
            }
            guard let since = batch.overtakenAt[key] else { continue }
            ledger.require(
                ledger.now - since <= haltLimit,
                .noSharedFate,
                "\(describe(batch)) was answered \(ledger.now - since) after a later one"
            )
        }
    }

    /// Publishes in a new session each time, as a script with one-shot commands does.
    private func publishOnce(on machine: Machine) {
        guard oneShotsLeft > 0, oneShot?.isActive != true, let program = machine.connect("script")
        else { return }
        (oneShotsLeft, oneShot) = (oneShotsLeft - 1, program)
        program.ask(
            "messages.publish",
            ["session": "s\(oneShotsLeft)", "channel": "c", "text": ""]
        ) {
            [unowned program] _ in program.close()
        }
    }

    private func describe(_ batch: Batch) -> String {
        "message \(batch.range.lowerBound) of \(batch.program.name)"
    }
}
