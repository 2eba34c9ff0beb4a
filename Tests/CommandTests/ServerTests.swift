import Foundation
import Testing

@Suite("Servers and temporary members", .sideBySide)
struct ServerTests {
    @Test("the role is remembered and can be undone, and status says whom a side waits for")
    func role() throws {
        let room = try Household(["ada", "bob"], roomOptions: ["--server"])
        try room[1].eventually("huddle status --json | grep '\"isServer\":true'")
        try room[1].shell("huddle lock backup -- true")
        try room[0].shell("huddle down")
        let advice = "it waits for the server ada; start or reconnect that machine"
        try room[1].eventually("huddle status | grep '\(advice)'")
        #expect(try room[1].run("doctor").output.contains("it waits for the server ada"))
        #expect(try room[1].run("lock", "backup", "--timeout", "1s", "--", "true").code != 0)

        let ephemeral = try room[0].run("up", "--detach", "--loopback", "--ephemeral")
        #expect(ephemeral.code == 2 && ephemeral.errors.contains("--no-server"))
        try room[0].shell("huddle up --detach --loopback")
        try room[1].eventually("huddle status | grep 'ada .* leader  server'")
        try room[1].shell("huddle lock backup -- true; echo x >link")
        let running = try room[1].run("up", "--detach", "--server", "--join-file", "link")
        #expect(running.code == 2 && running.errors.contains("huddle down"))

        try room[0].shell("huddle down; huddle up --detach --loopback --no-server")
        try room[1].shell("huddle lock backup -- true")
        try room[0].shell("huddle down; huddle up --detach --loopback; huddle down")
        try room[1].shell("huddle lock backup --timeout 60s -- true")
    }

    @Test("a guest of a temporary invitation stores nothing, and is gone when it stops")
    func temporary() throws {
        let room = try Household(["ada"])
        let container = try Home()
        defer { container.remove() }
        let code = try room[0].shell("huddle invite --temporary --uses 3 --code")
        try container.shell("echo '\(code)' >link")
        for _ in 0..<2 {
            try container.shell("huddle up --detach --loopback --name web --join-file link")
            try container.shell("huddle values set k v; huddle chat hello")
            try room[0].eventually("huddle status | grep 'web .* temporary'")
            #expect(try container.run("down").output.contains("huddle up --join-file"))
            try container.shell("[ -z \"$(find state -name '*.room' -o -name '*.db')\" ]")
            try room[0].eventually("huddle peers | grep 'no peers'")
        }
        let refusal = try container.shell(
            "huddle up --detach --loopback --server --join-file link 2>&1 || echo \"exit $?\""
        )
        #expect(refusal.contains("invitation needs --no-server") && refusal.contains("exit 2"))
    }

    @Test("a lock's timeout holds while the node is still looking for its inviter")
    func lockWhileJoining() throws {
        let room = try Household(["ada"])
        let container = try Home()
        defer { container.remove() }
        let link = try room[0].shell("huddle invite --link; huddle down >/dev/null")
        try container.shell("echo '\(link)' >link")
        let errors = try container.shell(
            """
            huddle up --loopback --join-file link >/dev/null 2>&1 &
            until huddle status >/dev/null 2>&1 || ! kill -0 $!; do sleep 0.05; done
            huddle lock job --timeout 100ms -- true 2>&1 || true
            kill $! || true
            wait
            """
        )
        #expect(errors.contains("the node is in no room yet") && !errors.contains("adopt"))
    }
}
