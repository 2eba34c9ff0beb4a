import Huddle
import HuddleClient
import HuddleControl
import MeshWire
import Synchronization

/// A simulated client of a daemon, which reads its output at each step of the run.
final class Program {
    /// Stands in for the socket's buffer.
    private final class Pipe: ClientLink {
        let state: Mutex<(output: [ClientOutput], isPaused: Bool)> = Mutex(([], false))

        var isDrained: Bool { state.withLock { $0.output.count < 8 } }
        var isOver: Bool { false }

        func send(_ output: ClientOutput) { state.withLock { $0.output.append(output) } }
        func setPaused(_ isPaused: Bool) { state.withLock { $0.isPaused = isPaused } }
        func closeIfOver() {}
    }

    /// The body of a response, or the failure.
    typealias Answer = Result<JSON, ControlFailure>

    let name: String
    let stay: Stay
    /// A hung program reads nothing.
    var isHung: Bool = false
    var onEvent: (_ kind: String, JSON) -> Void = { _, _ in }
    var onMessage: (Message) -> Void = { _ in }
    private(set) var isClosed: Bool = false

    private let ledger: Ledger
    private let pipe: Pipe = Pipe()
    private let client: Client
    private var unsent: [ClientRequest] = []
    private var waiting: [Int64: (operation: String, then: (Answer) -> Void)] = [:]
    private var lastID: Int64 = 0
    private var postedCount: Int64 = 0
    /// The answered posts that still wait for a silent member.
    private var queuedPosts: Int = 0
    private var isClosing: Bool = false

    init(_ name: String, in stay: Stay, of daemon: Daemon, ledger: Ledger) {
        (self.name, self.stay, self.ledger) = (name, stay, ledger)
        client = daemon.connect(pipe)
    }

    /// Whether it is connected to a node that is still in the room as it was then.
    var isActive: Bool { !isClosed && !isClosing && stay.isCurrent }

    var unansweredCount: Int { waiting.count }

    /// Queues a request for the end of this step, and returns its `id`.
    @discardableResult
    func ask(
        _ operation: String,
        _ fields: KeyValuePairs<String, JSON?> = [:],
        payloads: [[UInt8]] = [],
        then: @escaping (Answer) -> Void = { _ in }
    ) -> Int64 {
        lastID += 1
        enqueue(operation, id: lastID, fields, payloads: payloads, then: then)
        return lastID
    }

    /// Queues a post, and returns its `id`.
    ///
    /// A program either posts or asks, because the two are numbered differently.
    func post(
        _ fields: KeyValuePairs<String, JSON?>,
        payloads: [[UInt8]],
        then: @escaping (Answer) -> Void
    ) -> Int64 {
        assert(lastID == 0)
        defer { postedCount += Int64(payloads.count) }
        enqueue("messages.post", id: postedCount, fields, payloads: payloads, then: then)
        return postedCount
    }

    private func enqueue(
        _ operation: String,
        id: Int64,
        _ fields: KeyValuePairs<String, JSON?>,
        payloads: [[UInt8]],
        then: @escaping (Answer) -> Void
    ) {
        let head: [JSON.Member] = [.init("op", .string(operation)), .init("id", .integer(id))]
        let request: JSON = .object(head + (JSON.record(fields).members ?? []))
        ledger.note(
            "\(name) → \(request) \(payloads.map { String(decoding: $0.prefix(200), as: UTF8.self) })"
        )
        do {
            unsent.append(try RequestTable.decode(request, line: [], payloads: payloads))
            waiting[id] = (operation, then)
        } catch {
            then(.failure(error))
        }
    }

    /// Disconnects at the end of this step, without reading any more.
    func close() { isClosing = true }

    /// Handles the output that has arrived.
    func read() async {
        guard !isHung, !isClosed, !isClosing else { return }
        let output: [ClientOutput] = pipe.state.withLock { exchange(&$0.output, with: []) }
        for item in output {
            switch item {
            case .response(let tag, let body):
                answer(tag.number, .success(body.map { JSON(encoding: $0) } ?? [:]))
            case .reply(let tag, let message):
                answer(
                    tag.number,
                    .success(["text": .string(String(decoding: message.payload, as: UTF8.self))])
                )
            case .failure(let tag, let failure): answer(tag.number, .failure(failure))
            case .event(let kind, let body):
                let json: JSON = JSON(encoding: body)
                ledger.note("\(name) ← \(kind) \(json)")
                onEvent(kind.rawValue, json)
            case .posted(let count, let pending, let queued):
                queuedPosts = queued
                for id in waiting.keys.sorted() where id < count && !pending.contains(Int(id)) {
                    answer(id, .success([:]))
                }
            case .messages(let messages, _): messages.forEach(onMessage)
            }
        }
        if !output.isEmpty { await client.didDrain() }
    }

    /// Submits the queued requests one after another, without waiting for their responses.
    func write() async {
        guard !isClosed, !unsent.isEmpty || isClosing else { return }
        if !pipe.state.withLock({ $0.isPaused }) {
            await Self.submit(exchange(&unsent, with: []), to: client)
        }
        if isClosing, await client.isSettled { await disconnect() }
    }

    func disconnect() async {
        guard !exchange(&isClosed, with: true) else { return }
        ledger.note("\(name) disconnects")
        await client.close(hasHungUp: isClosing)
        (waiting, onEvent, onMessage) = ([:], { _, _ in }, { _ in })
    }

    /// Checks that every request has had its response.
    func finish() {
        guard !isClosed, !isClosing, !isHung else { return }
        ledger.require(queuedPosts == 0, .outcomes, "posts of \(name) are queued for ever")
        let first: Int64? = waiting.keys.min()
        ledger.require(
            first == nil,
            .outcomes,
            "request \(first ?? 0) of \(name), \(waiting[first ?? 0]?.operation ?? ""), has no response"
        )
    }

    private static func submit(_ requests: [ClientRequest], to client: isolated Client) {
        for request in requests { client.submit(request) }
    }

    private func answer(_ id: Int64, _ answer: Answer) {
        let request = waiting.removeValue(forKey: id)
        ledger.note("\(name) ← \(id): \(answer)")
        ledger.require(request != nil, .outcomes, "request \(id) of \(name) has two responses")
        if case .failure(let failure) = answer {
            // No client keeps more than one session in use.
            ledger.require(
                !failure.message.contains("sessions") || failure.code == "noSession",
                .noSharedFate,
                "\(request?.operation ?? "") of \(name) fails: \(failure.message)"
            )
        }
        request?.then(answer)
    }
}

extension RequestTag {
    fileprivate var number: Int64 { id?.whole ?? 0 }
}
