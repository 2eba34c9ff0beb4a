import Foundation
import Huddle
import HuddleClient
import HuddleControl
import Testing

@Suite("Streams across a change of room", .sideBySide, .serialized)
struct RoomChangeTests {
    private func start(_ arguments: String..., in home: Home) throws -> Program.Running {
        try Program.start(arguments, home: home, input: nil, prefix: ["timeout", "60"])
    }

    private func nextEvent(_ kind: EventKind, _ client: ControlClient) throws -> ControlReply {
        while true {
            let event = try #require(try client.nextEvent(within: .seconds(60)))
            if event.header.event == kind.rawValue { return event }
        }
    }

    @Test("subscriptions follow a join that replaces an unused room")
    func join() throws {
        let room = try Household(["ada"])
        let bob = try Home()
        defer { bob.remove() }
        try bob.shell("huddle up --detach --loopback --name bob")
        try room[0].shell("huddle values set before 1")
        let client = try ControlClient(path: bob.socket)
        for topic in ["room", "values"] { try client.ask(.subscribe(topic: topic)) }
        let chat = try start("chat", in: bob)
        chat.say("alone")
        #expect(chat.outputLine() == "bob: alone")

        try bob.shell("huddle join '\(room.link())'")
        #expect(try nextEvent(.roomLeft, client).decode(DepartureEvent.self).isReplaced)
        #expect(try nextEvent(.value, client).decode(ValueInfo.self).key == "before")
        try room[0].shell("huddle values set after 2")
        #expect(try nextEvent(.value, client).decode(ValueInfo.self).key == "after")
        try room[0].eventually("huddle chat hello")
        while try #require(chat.outputLine()) != "ada: hello" {}

        try bob.shell("huddle leave")
        #expect(try nextEvent(.ended, client).header.error?.code == "noRoom")
        #expect(chat.finish().code == 1)
    }

    @Test(
        "commands end with the reason when the node leaves or is removed",
        arguments: [false, true]
    )
    func departure(isRemoved: Bool) throws {
        let room = try Household(["ada", "bob"])
        let bob = room[1]
        try bob.eventually("huddle ping ada --count 1")
        try bob.shell("echo 1 >note; huddle values set tick 0")
        let watch = try start("values", "watch", in: bob)
        let ticks = try bob.startShell(
            "until [ -e seen ] || [ $SECONDS -gt 60 ]; do huddle values set tick 1; done"
        )
        let chat = try start("chat", in: bob)
        chat.say("hello")
        let commands = [
            watch, chat, try start("invite", "--wait", "--code", in: bob),
            try start("ping", "ada", "--count", "1000", "--json", in: bob),
        ]
        let send = try start("send", bob.folder + "/note", in: bob)
        for command in commands + [send] { try #require(command.outputLine() != nil) }
        try bob.shell("touch seen")
        _ = ticks.finish()

        try room[isRemoved ? 0 : 1].shell(isRemoved ? "huddle remove bob" : "huddle leave")
        for command in commands {
            let outcome = command.finish()
            let words = outcome.errors + outcome.output
            #expect(outcome.code == 1, "\(words)")
            #expect(words.contains(isRemoved ? "removed this node" : "left the room"), "\(words)")
        }
        #expect(send.finish().code != 0)
    }

    @Test("a watch ends with its session, and a wait with its invitation")
    func sessionAndInvitation() throws {
        let room = try Household(["ada"])
        let client = try ControlClient(path: room[0].socket)
        try client.ask(.startSession(activity: "game"))
        try client.ask(.subscribe(topic: "values", session: "game"))
        try client.ask(.endSession(session: "game"))
        #expect(try nextEvent(.ended, client).header.error?.code == "noSession")

        let wait = try start("invite", "--wait", "--code", in: room[0])
        try room[0].shell("huddle invite --revoke \(try #require(wait.outputLine()))")
        let outcome = wait.finish()
        #expect(outcome.code == 1 && outcome.errors.contains("revoked"))
    }
}
