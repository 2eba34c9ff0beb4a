import Foundation
import HuddleConsole
import MeshWire
import Testing

@testable import HuddleWeb

@Suite("Other users of the machine", .sideBySide, .serialized)
struct OtherUserTests {
    private static let hasUsers =
        Lan.isAvailable && FileManager.default.isExecutableFile(atPath: "/usr/bin/python3")

    /// Gives the script an empty /tmp, and `as UID COMMAND` for users without a runtime folder.
    private static let users = #"""
        touch /run/huddle; mount --bind "$(command -v huddle)" /run/huddle
        cd /run; PATH=/run:$PATH; hash -r
        mount -t tmpfs -o mode=1777 none /tmp
        ip link set lo up
        for user in 0 7000 7001; do install -d -o $user /run/home$user; done
        as() { HOME=/run/home$1 setpriv --reuid=$1 --regid=$1 --clear-groups "${@:2}"; }
        refused() { ! "${@:2}" 2>/run/errors || false; grep -q "$1" /run/errors; }
        """#

    @Test(
        "nothing is sent to another user's socket, and nothing is kept in that user's folder",
        .enabled(if: hasUsers, "needs root and python3")
    )
    func foreignSocket() throws {
        let heard = try Lan.run(
            #"""
            \#(Self.users)
            install -d -o 7001 /tmp/huddle-7000 /tmp/huddle-0 /tmp/shared
            as 7001 python3 -c 'if 1:
                import os, select, socket
                os.umask(0)
                servers = [socket.create_server(f"/tmp/{name}/node.sock", family=socket.AF_UNIX)
                           for name in ["huddle-7000", "huddle-0", "shared"]]
                while True:
                    for server in select.select(servers, [], [])[0]:
                        os.write(1, server.accept()[0].recv(4096))' &
            eventually 'test -S /tmp/shared/node.sock'
            for user in 7000 0; do
                refused 'belongs to another user (ID 7001)' as $user huddle status
                refused 'belongs to another user.*XDG_RUNTIME_DIR' as $user huddle up --detach --loopback
            done
            refused 'belongs to another user' as 7000 huddle chat secret --socket /tmp/shared/node.sock
            refused 'belongs to another user' as 0 huddle status --socket /tmp/huddle-7000/node.sock

            # A link to a folder of the user's own is refused too.
            rm -r /tmp/huddle-7000; as 7000 mkdir -p -m 700 /run/home7000/own
            as 7001 ln -s /run/home7000/own /tmp/huddle-7000; chmod 777 /tmp
            refused 'belongs to another user' as 7000 huddle up --detach --loopback
            as 7000 huddle up --detach --loopback --socket /run/home7000/own/node.sock >&2
            as 7000 huddle down --socket /run/home7000/own/node.sock >&2

            # A user's own node works in /tmp, and root can still control it.
            as 7001 huddle up --detach --loopback >&2
            as 7001 huddle status >&2
            as 0 huddle down --socket /tmp/huddle-7001/node.sock >&2
            """#
        )
        #expect(heard == "")
    }

    @Test(
        "another user's idle connections block neither the owner's page nor the metrics",
        .enabled(if: hasUsers, "needs root and python3")
    )
    func idleConnections() throws {
        let statuses = try Lan.run(
            #"""
            \#(Self.users)
            as 7000 huddle up --detach --loopback --metrics 9100 >&2
            as 7000 huddle web --port 9200 --json >/run/links &
            eventually 'grep url /run/links'
            as 7001 python3 -c 'if 1:
                import signal, socket
                held = [socket.create_connection(("127.0.0.1", port), source_address=(f"127.0.0.{1 + n % 6}", 0))
                        for port in [9100, 9200] for n in range(300)]
                print("ready", flush=True)
                signal.pause()' >/run/idle &
            eventually 'grep ready /run/idle'
            get() { as $1 python3 -c "import urllib.request as r; print(r.urlopen('$2').status)"; }
            get 7000 "$(grep -o 'http://[^"]*' /run/links)"
            get 7000 http://127.0.0.1:9100/metrics
            get 0 http://127.0.0.1:9100/metrics
            """#
        )
        #expect(statuses == "200\n200\n200\n")
    }

    @Test(
        "a server without a timeout drops idle connections for new ones, but not one that it has served"
    )
    func serverWithoutTimeout() throws {
        let home = try Home()
        defer { home.remove() }
        let server = try HTTPServer(SocketAddress(127, 0, 0, 1, port: 0), idleSeconds: 0) {
            .response(HTTPResponse($0.path == "/film" ? 200 : 404, text: ""))
        }
        let statuses = try withExtendedLifetime(server) {
            try home.shell(
                #"""
                connect() { exec {fd}<>/dev/tcp/127.0.0.1/\#(server.port); }
                get() {
                    printf 'GET %s HTTP/1.1\r\nHost: h\r\n\r\n' $2 >&$1
                    read -r _ status _ <&$1
                    while read -r line <&$1 && [ ${#line} -gt 1 ]; do :; done
                }
                connect; player=$fd; get $player /film
                for _ in {1..60}; do connect; get $fd /guess; done
                for _ in {1..60}; do connect; done
                connect; get $fd /film; echo $status
                get $player /film; echo $status
                """#
            )
        }
        #expect(statuses == "200\n200\n")
    }

    @Test("many clients together cannot use up the owner's share of connections")
    func reservedShare() {
        var quota = ConnectionQuota(displacesUnproven: false)
        var socket: Int32 = 0
        func fill(_ client: ConnectionQuota.Client) -> Int {
            let first = socket
            while quota.admit(client) == .accept {
                socket += 1
                quota.opened(socket)
            }
            return Int(socket - first)
        }
        #expect((1...6).map { fill(.user($0)) } == [48, 48, 48, 48, 16, 0])
        #expect(fill(.owner) == 48)
        quota.closed(1)
        #expect(fill(.user(6)) == 1)
    }
}
