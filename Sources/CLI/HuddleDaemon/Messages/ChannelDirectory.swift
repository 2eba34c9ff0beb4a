import Huddle
import MeshCrypto
import MeshNet
import MeshWire

/// Answers `channels.list`: the subscribers are known from routing, and the other daemons are asked for their rates.
///
/// ```
/// question  00 · number u64
/// answer    01 · number u64 · (session 16 · name · messages/s f64 · bytes/s f64)…
/// ```
actor ChannelDirectory: LoopActor {
    private typealias Rates = [ChannelMeter.Topic: ChannelMeter.Rate]

    private struct Survey {
        var answers: [NodeID: Rates] = [:]
        /// The daemons that have the question; `nil` until every member has confirmed or dropped it.
        var asked: [NodeID]?
        /// Ends when all of them have answered, or the time is up.
        let timer: Task<Void, Never>
    }

    static let channel: String = "huddle.channels"
    private static let timeout: Duration = .seconds(3)

    nonisolated let loop: EventLoop
    private let node: Node
    private let names: NameService
    private var meter: ChannelMeter = ChannelMeter()
    private var surveys: [UInt64: Survey] = [:]
    private var lastNumber: UInt64 = 0
    /// The members whose last answer is still on its way, so that questions cannot pile answers up.
    private var answering: Set<NodeID> = []
    private var unanswered: [NodeID: UInt64] = [:]

    init(node: Node, names: NameService) {
        self.node = node
        self.names = names
        loop = node.loop
    }

    func count(_ publication: Publication, in session: SessionID) {
        guard !Publication.isInternal(publication.channel) else {
            return
        }
        meter.count(
            messages: publication.payloads.count,
            bytes: publication.payloads.reduce(0) { $0 + $1.count },
            on: ChannelMeter.Topic(session: session, name: Array(publication.channel.utf8)),
            now: loop.now
        )
    }

    func list() async throws -> ChannelList {
        let room: Room = try await node.requireRoom()
        await node.perform { await $0.stay.publisher.learnReaders() }
        var rates: [NodeID: Rates] = await survey(in: room.shared)
        rates[node.id] = meter.rates(now: loop.now)
        var sessions: [SessionID: String] = [:]
        for session in await room.sessions {
            let activity: String? = await node.read { $0.stay.summary.activity(of: session.id) }
            sessions[session.id] = activity.map { String($0.trimmingPrefix("huddle.")) }
        }
        // Every daemon reads the chat.
        let readers: [(node: NodeID, session: SessionID, channel: ChannelSelector)] =
            await node.read(\.stay.publisher.readers).filter {
                sessions[$0.session] != ChatRoom.name || $0.channel.name != ChatRoom.channel
            }
        return ChannelList(
            readers: readers,
            rates: rates,
            sessions: sessions,
            members: await names.directory()
        )
    }

    func receive(_ message: Message) async {
        var reader: ByteReader = ByteReader(message.payload.raw)
        guard let isAnswer = try? reader.readFlag(), let number: UInt64 = try? reader.read() else {
            return
        }
        let sender: NodeID = message.sender.node
        guard isAnswer else {
            unanswered[sender] = number
            return answer(sender)
        }
        // An answer to a later question is as good for the earlier ones.
        guard !surveys.isEmpty, let rates = try? Self.decodeRates(&reader) else { return }
        for key in surveys.keys.sorted() where key <= number {
            surveys[key]?.answers[sender] = rates
            review(key)
        }
    }

    private func survey(in shared: Session) async -> [NodeID: Rates] {
        lastNumber += 1
        let number: UInt64 = lastNumber
        let timer: Task<Void, Never> = Task { await loop.sleep(for: Self.timeout) }
        surveys[number] = Survey(timer: timer)
        var question: Publication = Publication(
            [Self.header(isAnswer: false, number).bytes],
            on: Self.channel
        )
        question.expires = Self.timeout
        _ = await question.send(in: shared, on: node) { event in
            self.assumeIsolated { $0.handle(event, of: number) }
        }
        await timer.value
        return surveys.removeValue(forKey: number)?.answers ?? [:]
    }

    private func handle(_ event: Publication.Event, of number: UInt64) {
        switch event {
        case .accepted: return
        case .refused: surveys[number]?.asked = []
        case .answered(let receipts), .finished(let receipts):
            surveys[number]?.asked = receipts.filter { $0.outcome == .received }.map(\.node)
        }
        review(number)
    }

    private func review(_ number: UInt64) {
        guard let survey = surveys[number],
            survey.asked?.allSatisfy({ survey.answers[$0] != nil }) == true
        else { return }
        survey.timer.cancel()
    }

    private func answer(_ member: NodeID) {
        guard !answering.contains(member), let number = unanswered.removeValue(forKey: member),
            let shared = node.assumeIsolated({ $0.room?.shared })
        else { return }
        var writer: ByteWriter = Self.header(isAnswer: true, number)
        for (topic, rate) in meter.rates(now: loop.now) {
            writer.write(topic.session)
            writer.writeBlob(topic.name)
            writer.write(rate.messages.bitPattern)
            writer.write(rate.bytes.bitPattern)
        }
        var answer: Publication = Publication([writer.bytes], on: Self.channel)
        answer.expires = Self.timeout
        answering.insert(member)
        node.assumeIsolated { [answer] node in
            answer.send(to: member, in: shared, on: node) { _ in
                self.assumeIsolated { $0.didAnswer(member) }
            }
        }
    }

    private func didAnswer(_ member: NodeID) {
        answering.remove(member)
        answer(member)
    }

    private static func header(isAnswer: Bool, _ number: UInt64) -> ByteWriter {
        var writer: ByteWriter = ByteWriter()
        writer.write(flag: isAnswer)
        writer.write(number)
        return writer
    }

    private static func decodeRates(_ reader: inout ByteReader) throws(WireError) -> Rates {
        var rates: Rates = [:]
        while reader.remaining > 0, rates.count < ChannelMeter.channelLimit {
            let topic: ChannelMeter.Topic = ChannelMeter.Topic(
                session: try reader.read(),
                name: try reader.readBlob(limit: Publication.channelLimit)
            )
            let messages: Double = Double(bitPattern: try reader.read())
            let bytes: Double = Double(bitPattern: try reader.read())
            guard (0...1e12).contains(messages), (0...1e12).contains(bytes) else {
                throw .invalid(at: 0)
            }
            rates[topic] = ChannelMeter.Rate(messages: messages, bytes: bytes)
        }
        return rates
    }
}
