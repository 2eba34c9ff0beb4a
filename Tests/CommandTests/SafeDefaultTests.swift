import Foundation
import Testing

@Suite("Defaults that give nothing away", .sideBySide)
struct SafeDefaultTests {
    @Test("a link is saved for its owner alone, whether by the option or by the shell")
    func linkFile() throws {
        let room = try Household(["ada"])
        let modes = try room[0].shell(
            """
            umask 022; echo huddle:?old >first; echo grades >other
            huddle invite --link-file other && false
            grep -qx grades other
            huddle invite --link-file first >&2; huddle invite --link >second
            grep -q old first && false
            stat -c %a first second
            huddle invite --link-file missing/third && false
            huddle invite --list | grep -c minutes
            """
        )
        #expect(modes == "600\n600\n2\n")
    }

    @Test(
        "only a node with a disk says that its invitations are suspended while it is cut off",
        arguments: [[], ["--ephemeral"]]
    )
    func suspendedInvitations(options: [String]) throws {
        let room = try Household(["ada", "bob"], options: options)
        try room[1].shell("huddle fault set down --direction both")
        try room[1].eventually("huddle status --json | grep -q suspended")
        let said = try room[1].shell("huddle invite --list 2>&1")
        #expect(said.contains("admit nobody") == options.isEmpty)
    }

    @Test("a rule that replaces another says so")
    func replacedRule() throws {
        let room = try Household(["ada"])
        #expect(try !room[0].shell("huddle fault set 'loss 5%' 2>&1").contains("replaces"))
        let said = try room[0].shell("huddle fault set 'delay 5ms' 2>&1")
        #expect(said.contains("replaces rule 1 (packets to all peers: loss 5%)"))
        #expect(
            try room[0].shell("huddle fault set 'rate 1Mbit/s' 2>&1").contains("all peers: rate")
        )
    }

    @Test(
        "the limits of a node hold until they are ended",
        .enabled(if: Lan.isAvailable, "needs root and nft")
    )
    func rememberedLimits() throws {
        let facts = try Lan.run(
            #"""
            host ada 10.1.0.1; plug ada wg0 vpn 10.9.0.1/24
            start() {
                on ada up --detach "$@" >/run/said
                echo $(on ada invite --link | grep -oP '=\K[0-9]+[.][0-9.]+' | sort) $(grep 'as before' /run/said)
                on ada up --detach --resume "$@" >&2
                on ada down >&2
            }
            start --interface wg0 --accept none; start
            start --loopback --accept ask; start
            start --interface all; start
            echo '{"interfases":["wg0"]}' >/run/ada/.local/state/huddle/limits.json
            on ada up --detach 2>/run/said && false
            grep -c limits.json /run/said
            """#
        )
        #expect(
            facts == """
                10.9.0.1
                10.9.0.1 as before: --interface wg0 --accept none
                127.0.0.1
                127.0.0.1 as before: --loopback
                10.1.0.1 10.9.0.1
                10.1.0.1 10.9.0.1
                1

                """
        )
    }

    @Test(
        "an inviter that has missed a removal admits nobody by the link that it closed",
        .enabled(if: Lan.isAvailable, "needs root and nft"),
        arguments: [
            "on ada down",
            "filter ada 'ip saddr { 10.1.0.2, 10.1.0.3 } drop'; filter bob 'ip saddr 10.1.0.1 drop'; filter cy 'ip saddr 10.1.0.1 drop'",
        ]
    )
    func missedRemoval(absence: String) throws {
        try Lan.run(
            #"""
            host ada 10.1.0.1; host bob 10.1.0.2; host cy 10.1.0.3; host eve 10.1.0.4
            room --link ada bob cy
            on ada invite --uses 9 --expires 1d --link-file /run/link >&2
            eventually 'shares ada cy'
            \#(absence) >&2
            eventually 'shares bob cy'
            on bob remove cy >&2
            eventually 'on bob values set password new'
            on bob down >&2
            on ada up --detach --resume >&2
            eventually "on ada status | grep 'not the primary'"
            on eve up --detach --no-room >&2
            on eve join --link-file /run/link >&2 && false
            # A new invitation is a new decision.
            on eve join "$(on ada invite --link)" >&2
            """#
        )
    }

    @Test(
        "a link works again when its node is back on the primary side",
        .enabled(if: Lan.isAvailable, "needs root and nft")
    )
    func resumedLink() throws {
        try Lan.run(
            #"""
            host ada 10.1.0.1; host bob 10.1.0.2; host cy 10.1.0.3
            room --link ada bob
            on ada invite --expires 1d --link-file /run/link >&2
            on ada down >&2; eventually 'on bob values set k v'; on bob down >&2
            on ada up --detach >&2
            on cy up --detach --resume --join-file /run/link >&2 & joining=$!
            eventually "on cy status | grep 'the inviter'"
            on bob up --detach >&2
            wait $joining
            """#
        )
    }

    @Test(
        "a node is found across a login and a logout",
        .enabled(if: Lan.isAvailable, "needs root and nft")
    )
    func login() throws {
        try Lan.run(
            #"""
            cp "$(command -v huddle)" /run/huddle-program
            cp -r \#(URL(filePath: #filePath).appending(path: "../../..").standardized.path)/Sources/Clients/python /run/python
            cd /run; mount -t tmpfs none /tmp; ip link set lo up
            export HOME=/run/home PYTHONPATH=/run/python
            cron() { /run/huddle-program "$@"; }
            session() { XDG_RUNTIME_DIR=/run/user/0 "$@"; }
            cron up --detach --loopback >&2
            mkdir -p /run/user; mkdir -m 700 /run/user/0
            session /run/huddle-program values set k v >&2
            session /usr/bin/python3 -c 'import huddle; huddle.connect().status()'
            cron down >&2
            session /run/huddle-program up --detach >&2
            test -S /run/user/0/huddle/node.sock
            rm -r /run/user/0
            eventually 'cron values get k'
            """#
        )
    }

    @Test(
        "an outgoing firewall rule loses its share of packets, and the metrics tell the sides apart",
        .enabled(if: Lan.isAvailable, "needs root and nft")
    )
    func firewall() throws {
        let facts = try Lan.run(
            #"""
            host ada 10.1.0.1; host bob 10.1.0.2
            on ada up --detach --name ada --metrics 9100 >&2
            on bob up --detach --name bob --metrics 9100 --no-room >&2
            on bob join "$(on ada invite --link)" >&2
            at ada nft 'table inet loss { chain c { type filter hook output priority 0; udp length > 800 numgen inc mod 2 0 drop; }; }'
            on ada ping bob --lane fast --size 900 --count 40 --interval 10ms | grep -oP '[0-9.]+(?= % lost)'
            filter ada drop; filter bob drop
            metric() { at $1 /usr/bin/python3 -c 'import http.client as h; c = h.HTTPConnection("127.0.0.1", 9100); c.request("GET", "/metrics"); print(c.getresponse().read().decode())' | grep "^huddle_$2"; }
            eventually "metric bob 'primary 0' && metric ada 'primary 1' && metric ada 'store_failing 0' && metric ada 'catching_up 0'"
            """#
        )
        // Each probe would get three attempts if the node sent it again.
        #expect(try #require(Double(facts.trimmingCharacters(in: .newlines))) > 25)
    }
}
