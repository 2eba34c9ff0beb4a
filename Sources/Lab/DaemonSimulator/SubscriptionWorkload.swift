import HuddleClient
import MeshCrypto
import MeshWire

/// Publishes on a new channel as soon as a subscription to it has returned, and may then drain that at once.
///
/// Random traffic rarely falls into these moments, in which a publisher may still lack the subscription,
/// or still have messages queued for it.
final class SubscriptionWorkload: Workload {
    private final class Subscription {
        let program: Program
        let channel: String
        var hasMessage: Bool = false

        init(_ program: Program, channel: String) {
            self.program = program
            self.channel = channel
        }

        var machine: Machine { program.stay.machine }
    }

    /// A message of this size takes several round trips, so a drain can overtake it.
    private static let largeMessageBytes: Int = 100_000

    private let machines: [Machine]
    private let ledger: Ledger
    private var count: Int = 0
    /// The subscriptions that have returned in this step.
    private var opened: [Subscription] = []

    init(_ machines: [Machine], ledger: Ledger) {
        self.machines = machines
        self.ledger = ledger
    }

    func act(on machine: Machine) {
        guard ledger.happens(0.01), let program = machine.connect("newcomer") else { return }
        count += 1
        let subscription: Subscription = Subscription(program, channel: "new\(count)")
        program.onMessage = { _ in subscription.hasMessage = true }
        program.ask(
            "messages.subscribe",
            ["session": "room", "channel": .string(subscription.channel)]
        ) { [self] answer in
            if case .success = answer { opened.append(subscription) } else { program.close() }
        }
    }

    func step() async {
        for subscription in exchange(&opened, with: []) {
            guard let publisher = await connectPublisher(for: subscription) else {
                subscription.program.close()
                continue
            }
            if areCalm(publisher, subscription, since: ledger.now), ledger.happens(0.5) {
                checkDrain(of: subscription, publisher: publisher)
            } else {
                checkRouting(to: subscription, publisher: publisher)
            }
        }
    }

    /// Starts a program on another machine, unless that one has yet to learn of the subscriber's join.
    private func connectPublisher(for subscription: Subscription) async -> Program? {
        let others: [Machine] = machines.filter {
            $0 !== subscription.machine && $0.isResponsive && $0.stay != nil
        }
        guard let machine = ledger.pick(others),
            subscription.machine.isResponsive, await machine.hasSeenJoin(of: subscription.machine)
        else { return nil }
        return machine.connect("greeter")
    }

    private func checkRouting(to subscription: Subscription, publisher: Program) {
        publish([0], on: subscription, with: publisher, confirm: "delivered") { [self] answer in
            let key: JSON = .string(subscription.machine.key.fingerprint)
            let recipients: [JSON] = (try? answer.get())?["recipients"]?.elements ?? []
            let outcome: String? = recipients.first { $0["fingerprint"] == key }?["outcome"]?.text
            ledger.require(
                outcome != "noSubscriber" || !subscription.program.isActive,
                .subscriptions,
                "\(publisher.name) has not sent its message to \(subscription.program.name)"
            )
            publisher.close()
            subscription.program.close()
        }
    }

    private func checkDrain(of subscription: Subscription, publisher: Program) {
        let start: Duration = ledger.now
        let payload: [UInt8] = Array(repeating: UInt8(ascii: "."), count: Self.largeMessageBytes)
        publish(payload, on: subscription, with: publisher, confirm: "accepted") { answer in
            publisher.close()
            guard case .success = answer else { return subscription.program.close() }
            subscription.program.ask("messages.drain", ["subscription": 1])
        }
        subscription.program.onEvent = { [self] kind, _ in
            guard kind == "drained" else { return }
            ledger.require(
                subscription.hasMessage || !areCalm(publisher, subscription, since: start),
                .subscriptions,
                "\(subscription.program.name) was drained without the message of \(publisher.name)"
            )
            subscription.program.close()
        }
    }

    private func publish(
        _ payload: [UInt8],
        on subscription: Subscription,
        with publisher: Program,
        confirm level: String,
        then: @escaping (Program.Answer) -> Void
    ) {
        publisher.ask(
            "messages.publish",
            [
                "session": "room", "channel": .string(subscription.channel),
                "confirm": .string(level), "receipts": .bool(level != "accepted"),
            ],
            payloads: [payload],
            then: then
        )
    }

    private func areCalm(
        _ publisher: Program,
        _ subscription: Subscription,
        since start: Duration
    ) -> Bool {
        max(publisher.stay.machine.calmFrom, subscription.machine.calmFrom) <= start
    }
}
