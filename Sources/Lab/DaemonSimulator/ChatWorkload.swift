import Huddle
import HuddleClient
import MeshWire

/// A program on each machine that writes chat lines without waiting, and reads those of the others.
final class ChatWorkload: Workload {
    private final class Chatter {
        let program: Program
        var heard: Set<Int> = []
        var latest: [String: Int] = [:]

        init(_ program: Program) { self.program = program }
    }

    private let ledger: Ledger
    private let machines: [Machine]
    /// Nobody enters the chat before this, so that the first line has to start it.
    private let firstLine: Duration
    private var chatters: [Chatter] = []
    private var authors: [Program] = []
    private var deliveries: [(line: Int, sentAt: Duration, stay: Stay)] = []

    init(_ machines: [Machine], ledger: Ledger) {
        (self.machines, self.ledger) = (machines, ledger)
        firstLine = ledger.now + ledger.seconds(1...30)
    }

    func act(on machine: Machine) async {
        guard ledger.now >= firstLine, ledger.happens(0.02) else { return }
        let own: Chatter? = chatters.last { $0.program.stay === machine.stay }
        guard let chatter = own ?? start(on: machine) else { return }
        let present: [Stay] = await machine.presentStays(among: machines)
        for _ in 0..<ledger.number(in: 1...3) where authors.count < 150 {
            send(with: chatter.program, to: present)
        }
        // The history makes up for the lines before a subscription.
        if own == nil { chatter.program.ask("subscribe", ["topic": "chat"]) }
    }

    func finish() {
        for (line, sentAt, stay) in deliveries where stay.isCurrent && stay.start < sentAt {
            guard let chatter = chatters.last(where: { $0.program.stay === stay }),
                !chatter.heard.isEmpty
            else { continue }
            ledger.require(
                chatter.heard.contains(line),
                .outcomes,
                "chat line \(line) counts as delivered to \(stay.machine.name), which has not shown it"
            )
        }
    }

    private func start(on machine: Machine) -> Chatter? {
        guard let program = machine.connect("chat") else { return nil }
        let chatter: Chatter = Chatter(program)
        program.onEvent = { [self] kind, event in
            guard kind == "chat", let line = event["text"]?.text.flatMap({ Int($0) }) else {
                return
            }
            let last: Int = chatter.latest.updateValue(line, forKey: authors[line].name) ?? -1
            ledger.require(last < line, .order, "\(program.name) shows line \(line) after \(last)")
            chatter.heard.insert(line)
        }
        chatters.append(chatter)
        return chatter
    }

    private func send(with program: Program, to present: [Stay]) {
        let (line, sentAt): (Int, Duration) = (authors.count, ledger.now)
        authors.append(program)
        program.ask("chat.send", ["text": "\(line)"]) { [self] answer in
            guard case .success(let receipt) = answer else { return }
            let delivered: [JSON] = receipt["delivered"]?.elements ?? []
            let named: [JSON] = delivered + (receipt["missed"]?.elements ?? [])
            for stay in present where stay.isCurrent && program.isActive {
                let names: [JSON] = stay.machine.names
                ledger.require(
                    named.count(where: names.contains) == 1,
                    .outcomes,
                    "\(stay.machine.name) was present for chat line \(line), whose receipt is \(receipt)"
                )
                if delivered.contains(where: names.contains) {
                    deliveries.append((line, sentAt, stay))
                }
            }
        }
    }
}
