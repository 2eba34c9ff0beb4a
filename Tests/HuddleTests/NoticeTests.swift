import MeshCrypto
import MeshWire
import Testing

@testable import Huddle
@testable import MeshMessaging

@Suite("Notices — 40-groupactivities §8", .serialized, .timeLimit(.minutes(1))) struct NoticeTests {
    private static let session = SessionID((0..<16).map { UInt8($0) }) ?? .zero
    private static let participant = ParticipantID((16..<32).map { UInt8($0) }) ?? .zero

    static let bodies = [
        NoticeBody(subject: .event(session: session, by: participant), text: "paused"),
        NoticeBody(subject: .event(session: .zero, by: .zero), text: ""),
        NoticeBody(
            subject: .event(session: session, by: participant),
            text: String(repeating: "ä", count: 512)
        ),
        NoticeBody(subject: .invitation(.max, activity: "org.example.watch"), text: "Film"),
        NoticeBody(subject: .answer(7, isAccepted: true)),
        NoticeBody(subject: .answer(0, isAccepted: false)),
    ]

    @Test("what is written is read; every cut and every byte more is refused", arguments: bodies)
    func roundTrip(_ body: NoticeBody) throws {
        #expect(try NoticeBody(body.bytes) == body)
        for count in 0..<body.bytes.count {
            #expect(throws: WireError.self) { try NoticeBody(Array(body.bytes.prefix(count))) }
        }
        #expect(throws: WireError.self) { try NoticeBody(body.bytes + [0]) }
    }

    @Test("the bytes are those that the article on the wire format tells of")
    func layout() {
        let event = [1, 0] + (0..<32).map { UInt8($0) } + [6] + Array("paused".utf8)
        #expect(Self.bodies[0].bytes == event)
        let invitation = NoticeBody(subject: .invitation(7, activity: "a.b"), text: "Film")
        let head: [UInt8] = [1, 1, 7, 0, 0, 0, 0, 0, 0, 0, 3]
        #expect(invitation.bytes == head + Array("a.b".utf8) + [4] + Array("Film".utf8))
        #expect(Self.bodies[4].bytes == [1, 2, 7, 0, 0, 0, 0, 0, 0, 0, 1])
    }

    @Test(
        "other versions, kinds, answers, texts over the limit and bytes that are no text are refused"
    )
    func refused() {
        let sound = NoticeBody(subject: .answer(7, isAccepted: true)).bytes
        for (index, value) in [(0, UInt8(0)), (0, 2), (1, 3), (1, 255), (10, 2)] {
            var bytes = sound
            bytes[index] = value
            #expect(throws: WireError.self, "\(index) \(value)") { try NoticeBody(bytes) }
        }
        let long = NoticeBody(
            subject: .event(session: Self.session, by: Self.participant),
            text: String(repeating: "a", count: 1025)
        )
        #expect(throws: WireError.self) { try NoticeBody(long.bytes) }
        let event = NoticeBody(
            subject: .event(session: Self.session, by: Self.participant),
            text: "abc"
        )
        #expect(throws: WireError.self) { try NoticeBody(event.bytes.dropLast() + [0xff]) }
    }

    @Test("any bytes are a notice or an error, never more")
    func fuzz() {
        var generator = SeededGenerator(seed: 30)
        for _ in 0..<20_000 {
            var bytes = Self.bodies[Int.random(in: 0..<Self.bodies.count, using: &generator)].bytes
            for _ in 0..<Int.random(in: 1...4, using: &generator) where !bytes.isEmpty {
                let index = Int.random(in: 0..<bytes.count, using: &generator)
                bytes[index] = UInt8.random(in: .min ... .max, using: &generator)
            }
            guard let body = try? NoticeBody(bytes) else { continue }
            #expect(body.text.utf8.count <= Notice.textLimit)
            #expect(body.bytes == bytes)
        }
    }

    @Test("a notice goes to every node of the room, and to the readers of its session alone")
    func room() async throws {
        let stage = try Stage()
        defer { stage.remove() }
        let (anna, ben) = (try await stage.start("anna"), try await stage.start("ben"))
        let hall = try await anna.createRoom(named: "hall")
        let room = try await ben.join(hall)
        await hall.shared.waitForParticipants(2)
        let session = try await hall.start("test.notices")
        try await ben.perform { try await $0.stay.commands.catchUp() }
        let all = await room.notices()
        let theirs = await ben.session(session.id)
        let own = await theirs.notices

        try await session.notify("paused")
        await #expect(throws: MessengerError.tooLarge(size: 1025, limit: 1024)) {
            try await session.notify(String(repeating: "a", count: 1025))
        }
        try await hall.post(.invitation(7, activity: "a.b"), "Film")
        var words: [String] = []
        for await notice in all {
            words.append("\(notice.who) \(notice.text)")
            #expect(notice.sender == anna.id)
            if words.count == 2 { break }
        }
        #expect(words == ["anna paused", "anna Film"])
        // Who is in no session says nothing in it.
        await #expect(throws: MessengerError.sessionInvalidated) {
            try await theirs.notify("paused")
        }
        try await session.end()
        var heard: [String] = []
        for await notice in own { heard.append(notice.text) }
        #expect(heard == ["paused"])
        for await notice in await session.notices { Issue.record("it is over: \(notice)") }

        // Ben is shown five at once and five more a second, and counts the others.
        let flood = await room.notices()
        let begin = ContinuousClock.now
        for number in 0..<20 {
            try await hall.post(
                .invitation(7, activity: "a.b"),
                "\(number)"
            )
        }
        // Once the last one is delivered, all are.
        let last = OutboundMessage(
            session: hall.shared.id,
            channel: Channel(kind: .notice),
            payloads: [NoticeBody(subject: .invitation(7, activity: "a.b"), text: "20").bytes]
        )
        try await hall.shared.handle.send(last, until: .finished)
        let refilled = Int((ContinuousClock.now - begin) / .milliseconds(200))
        let dropped = Int(await ben.messageStatistics.refused)
        let shown = 21 - dropped
        #expect(shown <= 5 + refilled && shown > 0)
        var numbers: [Int] = []
        for await notice in flood {
            numbers.append(Int(notice.text) ?? -1)
            if numbers.count == shown { break }
        }
        #expect(numbers == numbers.sorted() && Set(numbers).count == shown)
        // An answer finds its sender, and says so if that has left.
        let open = Notice(
            sender: anna.id,
            who: "anna",
            subject: .invitation(7, activity: "a.b"),
            text: "Film"
        )
        let answers = await hall.notices()
        try await room.answer(open, accepting: true)
        for await answer in answers {
            #expect(answer.subject == .answer(7, isAccepted: true))
            break
        }
        let gone = Notice(sender: .zero, who: "x", subject: open.subject, text: "")
        await #expect(throws: MessengerError.notDelivered([:])) {
            try await room.answer(gone, accepting: true)
        }
        await anna.stop()
        await ben.stop()
    }
}
