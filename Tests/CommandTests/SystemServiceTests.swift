import Foundation
import Glibc
import Testing

@Suite("The system unit", .sideBySide)
struct SystemServiceTests {
    private static let hasTools =
        Lan.isAvailable
        && system("command -v systemd-analyze >/dev/null && test -x /usr/bin/python3") == 0
    private static let root = URL(filePath: #filePath).appending(path: "../../..").standardized.path

    /// Installs the unit and the program where the package has them, in the script's own view of the files.
    private static let installation = #"""
        mkdir -p /run/upper/usr /run/scratch/usr /run/upper/etc /run/scratch/etc
        install -D "$(command -v huddle)" /run/upper/usr/bin/huddle
        cp -r \#(root)/Sources/Clients/python /run/python
        cp \#(root)/Tools/packaging/huddle-system.service /run/huddle.service
        cp \#(root)/Tools/packaging/postinst /run/postinst
        chmod -R a+rX /run/python
        for top in usr etc; do
            mount -t overlay -o lowerdir=/$top,upperdir=/run/upper/$top,workdir=/run/scratch/$top none /$top
        done
        mount -t tmpfs -o mode=755 none /var/lib
        chmod 755 /run; cd /run; PATH=/usr/bin:/usr/sbin; hash -r
        ip link set lo up
        """#

    @Test(
        "systemd accepts it, and rates its exposure below 4",
        .enabled(if: hasTools, "needs root and systemd")
    )
    func analysis() throws {
        let complaints = try Lan.run(
            #"""
            \#(Self.installation)
            systemd-analyze verify --man=no /run/huddle.service 2>&1
            systemd-analyze security --offline=true --threshold=39 /run/huddle.service >&2
            """#
        )
        #expect(complaints == "")
    }

    @Test(
        "its node says when it is ready, serves its group and nobody else, and opens no path for them",
        .enabled(if: hasTools, "needs root and systemd")
    )
    func access() throws {
        let notices = try Lan.run(
            #"""
            \#(Self.installation)
            DPKG_ROOT=/ sh /run/postinst configure
            setting() { sed -n "s/^$1=//p" /run/huddle.service; }
            account=$(setting User) group=$(setting Group)
            install -d -o $account -g $group -m $(setting StateDirectoryMode) /var/lib/$(setting StateDirectory)
            install -d -o $account -g $group -m $(setting RuntimeDirectoryMode) /run/$(setting RuntimeDirectory)
            for user in 7000 7001; do install -d -o $user -m 700 /run/home$user; done
            as() { (cd /run/home$1; HOME=$PWD HUDDLE_SOCKET=/run/huddle/node.sock setpriv --reuid=$1 --regid=$1 "${@:2}"); }
            member() { as 7000 --groups $group "$@"; }
            stranger() { as 7001 --clear-groups "$@"; }
            peer() { HUDDLE_HOME=/run/peer huddle "$@"; }
            refused() { ! "${@:2}" >/run/said 2>&1 || false; cat /run/said >&2; grep -q "$1" /run/said; }
            request() { member env PYTHONPATH=/run/python python3 -c "import huddle; huddle.connect().request($1)"; }

            peer up --detach --name peer --room office --accept all >&2
            peer invite --expires 1h --link | install -m 400 -o $account /dev/stdin /etc/huddle.link
            peer down >&2
            python3 -c 'if 1:
                import os, socket
                listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
                os.umask(0)
                listener.bind("/run/notify")
                while True:
                    os.write(1, listener.recv(4096) + b"\n")' >/run/notices &
            eventually 'test -S /run/notify'
            (
                umask $(setting UMask)
                HUDDLE_OPTIONS='--name service --join-file /etc/huddle.link'
                eval "exec env -i NOTIFY_SOCKET=/run/notify $(setting Environment) \
                    setpriv --reuid $account --regid $group --init-groups --no-new-privs $(setting ExecStart)"
            ) >&2 & node=$!
            # The boot goes on without the inviter.
            eventually 'grep READY=1 /run/notices'
            eventually 'grep "^STATUS=waiting for the inviter" /run/notices'
            peer up --detach --accept all >&2
            eventually 'grep "^STATUS=room office: primary; 2 of 2" /run/notices'

            member huddle values set topic tea >&2
            member huddle lock job -- true
            request '"values.get", key="topic"'
            member huddle status --json | grep -qF "$(member huddle keys)"
            refused 'members of the group' stranger huddle status
            # The node checks the group itself, even if the files let everybody through.
            chmod 755 /run/huddle; chmod 666 /run/huddle/node.sock
            [ "$(stranger python3 -c 'if 1:
                import select, socket
                client = socket.socket(socket.AF_UNIX)
                client.connect("/run/huddle/node.sock")
                print(client.recv(1))')" = "b''" ]
            chmod 750 /run/huddle

            key=/var/lib/huddle/data/huddle/identity.key
            test -f $key
            [ "$(member huddle keys path)" = $key ]
            refused "system's node" member huddle keys new
            [ -z "$(member find /var/lib/huddle -type f -readable 2>/dev/null)" ]
            member ln -s $key link
            refused 'ermission denied' member huddle send link
            refused 'does not open paths' request "'files.send', path='$key'"
            refused 'without a folder' request "'files.upload', name='..%2Fkey', data=''"
            refused "node's own account" request "'fault.set', conditions='trace $key'"

            member sh -c 'head -c 300000 /dev/urandom >report; huddle send report; echo tea | huddle send - --name note' >&2
            cmp /run/home7000/report /run/peer/downloads/report
            grep -q tea /run/peer/downloads/note
            mkdir -p /run/slides/part; echo one >/run/slides/part/first
            peer send --no-wait /run/slides >&2
            eventually 'member huddle files list | grep slides'
            refused 'does not open paths' request "'files.accept', file='slides', folder='/var/lib/huddle/state'"
            member huddle files get slides --into inbox >&2
            [ "$(stat -c %u /run/home7000/inbox/slides/part/first)" = 7000 ]
            diff -r /run/slides /run/home7000/inbox/slides

            member huddle web --json >/run/web &
            eventually 'grep url /run/web'
            python3 -c 'if 1:
                import json, urllib.request
                link = json.load(open("/run/web"))["url"]
                opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
                opener.open(urllib.request.Request(link + "upload/photo", b"smile", method="POST"))'
            eventually 'grep smile /run/peer/downloads/photo'

            kill $node
            code=0; wait $node || code=$?
            [ $code = $(setting SuccessExitStatus) ]
            eventually 'grep STOPPING /run/notices'
            HUDDLE_SOCKET=/run/huddle/node.sock refused 'systemctl start huddle' huddle up --detach
            grep -v ^STATUS /run/notices | uniq
            """#
        )
        #expect(notices == "READY=1\nSTOPPING=1\n")
    }
}
