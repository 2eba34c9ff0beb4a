import Foundation
import Testing

@Suite(
    "Setting up machines from a script",
    .sideBySide,
    .enabled(if: Lan.isAvailable, "needs root")
)
struct ProvisioningTests {
    private static let helpers = #"""
        pid() { on $1 status --json | grep -o '"pid":[0-9]*' | cut -d: -f2; }
        crash() { local id=$(pid $1); kill -9 $id; eventually "! grep -L Z /proc/$id/task/*/status | grep ."; }
        # fails CODE TEXT COMMAND...
        fails() { local code=0; "${@:3}" >/run/said 2>&1 || code=$?; cat /run/said >&2; [ $code = $1 ]; grep -q -- "$2" /run/said; }
        uses() { on $1 invite --list --json | grep -o '"usesLeft":[0-9]*' | cut -d: -f2 | xargs; }
        """#

    /// The commands for the first server, the other servers and the other machines, as the manual prints them.
    private func recipe() throws -> [String] {
        let page = URL(filePath: #filePath)
            .appending(path: "../../../Sources/API/Huddle/Huddle.docc/Provisioning.md").standardized
        return try String(contentsOf: page, encoding: .utf8).components(separatedBy: "```sh\n")
            .dropFirst().prefix(3).map { $0.components(separatedBy: "```")[0] }
    }

    @Test(
        "the manual's recipe, run twice and after boots in random order, gives one room with its values"
    )
    func recipeOfTheManual() throws {
        let steps = try recipe()
        try Lan.run(
            #"""
            \#(Self.helpers)
            cat >/run/first.sh <<'END'
            \#(steps[0])
            END
            cat >/run/server.sh <<'END'
            \#(steps[1])
            END
            cat >/run/other.sh <<'END'
            \#(steps[2])
            END
            declare -A roles=([s1]=first [s2]=server [s3]=server [m1]=other [m2]=other [m3]=other)
            machines=(s1 s2 s3 m1 m2 m3)
            for index in "${!machines[@]}"; do host ${machines[index]} 10.1.0.$((index + 1)); done
            provision() (
                machine=$1
                cd /run/$machine
                huddle() { at $machine env USER=$machine huddle "$@"; }
                source /run/${roles[$machine]}.sh >&2
            )
            is_whole() {
                local name
                for name; do eventually "on $name status --json | grep '\"viewSize\":$#'"; done
                [ $(for name; do on $name status --json | grep -o '"id":"[0-9a-f]\{16\}"'; done | sort -u | wc -l) = 1 ]
            }

            for round in 1 2; do
                for name in s1 s2 s3 m1 m2; do
                    [ $name = s1 ] || cp /run/s1/link.txt /run/$name
                    provision $name
                done
                is_whole s1 s2 s3 m1 m2
                eventually "on m1 values set round$round done"
            done
            [ "$(uses s1)" = 96 ]

            for stop in crash down; do
                for name in $(shuf -e s1 s2 s3 m1 m2); do
                    if [ $stop = crash ]; then crash $name; else on $name down >&2; fi
                done
                for name in $(shuf -e s1 s2 s3 m1 m2); do echo "boot $name" >&2; provision $name; done
                is_whole s1 s2 s3 m1 m2
                for name in s1 s2 s3 m1 m2; do
                    eventually "on $name values get round1 && on $name values get round2"
                done
            done

            # A new machine boots before the first server, which has lost none of its link's uses.
            crash s1
            cp /run/s1/link.txt /run/m3
            provision m3 & waiting=$!
            eventually "on m3 status | grep 'waiting for the inviter'"
            provision s1
            wait $waiting
            is_whole "${machines[@]}"
            eventually "on m3 lock job -- true"
            [ "$(uses s1)" = 95 ]
            [ $(on m3 status --json | grep -o '"isServer":true' | wc -l) = 3 ]
            """#
        )
    }

    @Test("--resume names what differs and changes nothing, and no start creates a second room")
    func differences() throws {
        try Lan.run(
            #"""
            \#(Self.helpers)
            host ada 10.1.0.1; host bob 10.1.0.2
            up=(up --detach --resume --room den --policy majority --accept all)
            on ada "${up[@]}" --name ada >&2 & on ada "${up[@]}" --name ada >&2; wait $!
            first=$(pid ada)
            on ada up --resume --room den --accept all >&2
            fails 2 '--accept (it has all), --loopback .*--name (it has ada), --port .*--server' \
                on ada up --resume --loopback --name eve --port 4000 --server
            fails 2 '--room (it has den)' on ada up --resume --room attic --accept all
            fails 2 '--survivor' on ada "${up[@]}" --survivor 5s
            on ada invite --link >/run/link
            fails 2 '--join-file (it has a room of its own' on ada up --resume --accept all --join-file /run/link
            [ $(pid ada) = $first ]
            on bob up --detach --resume --join-file /run/link >&2
            on ada values set k old >&2
            on ada down >&2
            fails 2 'stored room differs in --policy' on ada up --detach --resume --room den --policy available

            on ada up --detach --room attic >&2; on ada down >&2
            on ada "${up[@]}" >&2
            eventually 'on ada values get k | grep old'
            on ada down >&2

            on ada up --detach --room den >&2
            eventually 'on ada values get k | grep old'
            on ada down >&2; on ada "${up[@]}" >&2
            eventually 'on ada values get k | grep old'

            on bob remove ada >&2
            eventually 'on ada status | grep removed'
            fails 2 'it is in no room' on ada "${up[@]}"
            on ada down >&2
            fails 2 'cannot resume.*removed' on ada "${up[@]}"
            fails 2 'cannot resume.*removed' on ada up --detach --room den

            on bob invite --link >/run/link
            on ada up --detach --resume --join-file /run/link >&2
            on ada leave >&2; on ada down >&2
            fails 2 'has left the room' on ada "${up[@]}"
            fails 2 'has left the room' on ada up --detach --room den
            """#
        )
    }

    @Test("a node that waits for its inviter stops when it is told to")
    func waitingNode() throws {
        try Lan.run(
            #"""
            \#(Self.helpers)
            host ada 10.1.0.1; host bob 10.1.0.2
            on ada up --detach >&2; on ada invite --link >/run/link; on ada down >&2
            fails 2 'cannot read' on bob up --detach --resume --join-file /run/missing
            fails 1 'stopped before' on bob up --detach --resume --join-file /run/link & waiting=$!
            eventually "on bob status | grep 'waiting for the inviter'"
            on bob down >&2
            wait $waiting
            fails 143 '' eval 'on bob up --resume --join-file /run/link; code=$?; echo; (exit $code)' & waiting=$!
            eventually 'on bob status --json | grep isStarting'
            kill $(pid bob)
            wait $waiting
            """#
        )
    }

    @Test("a stored link keeps its uses and its kind of guest, and ends for good")
    func lastingLinks() throws {
        try Lan.run(
            #"""
            \#(Self.helpers)
            host ada 10.1.0.1; host bob 10.1.0.2; host cy 10.1.0.3
            reboot() { crash ada; on ada up --detach >&2; }
            on ada up --detach --name ada >&2
            on ada invite --uses 5 >/dev/null
            on ada invite --uses 2 --expires 1h --temporary --link >/run/link
            code=$(on ada invite --list --json | grep -o '"code":"[^"]*' | tail -1 | cut -d'"' -f4)
            on bob up --detach --join-file /run/link >&2
            reboot
            [ "$(uses ada)" = 1 ]
            on ada invite --list | grep 'link only' >&2
            on cy up --detach --no-room --name cy >&2
            fails 4 '' on cy join $code
            on cy join --link-file /run/link >&2
            eventually "on ada status | grep 'cy .* temporary'"
            eventually '[ -z "$(uses ada)" ]'
            on cy down >&2; on bob down >&2

            for end in 'invite --close' 'invite --revoke $slot' 'remove bob'; do
                slot=$(on ada invite --uses 3 --expires 1h --json | grep -o '"slot":[0-9]*' | cut -d: -f2)
                [ "$end" != 'remove bob' ] || {
                    on ada invite --link >/run/link
                    on bob up --detach --name bob --join-file /run/link >&2
                }
                eval "on ada $end" >&2
                reboot
                [ -z "$(uses ada)" ]
            done

            on ada invite --expires 2s >/dev/null
            crash ada; sleep 2; on ada up --detach >&2
            [ -z "$(uses ada)" ]

            # A removal that the inviter has missed ends its link too.
            on ada invite --uses 3 --expires 1h --link >/run/link
            on bob down >&2
            for name in bob cy; do on $name up --detach --join-file /run/link >&2; done
            on ada down >&2
            on bob remove cy >&2
            on ada up --detach >&2
            [ -z "$(uses ada)" ]

            on ada invite --uses 3 --expires 1h >/dev/null
            on ada down >&2
            cp -a /run/ada/.local/state /run/backup
            on ada up --detach >&2; on ada invite --close >&2; on ada down >&2
            # A copy shows only if it is 250 ms younger than the last write that it holds.
            sleep .3
            rm -r /run/ada/.local/state; cp -a /run/backup /run/ada/.local/state
            fails 0 'stored links have ended' on ada up --detach
            [ -z "$(uses ada)" ]
            """#
        )
    }

    @Test("an inviter whose disk is full admits nobody, and its revocation still holds")
    func fullDisk() throws {
        try Lan.run(
            #"""
            \#(Self.helpers)
            host ada 10.1.0.1; host bob 10.1.0.2
            state=/run/ada/.local/state/huddle
            mkdir -p $state; mount -t tmpfs -o size=2m,mode=700 none $state
            on ada up --detach >&2
            on ada invite --uses 3 --expires 1h --link >/run/link
            fill() { cat /dev/zero >>$state/ballast 2>/dev/null || true; }
            # With a second name, the old file frees no space when the node deletes it.
            ln $state/rooms/invites $state/copy; fill
            ! on bob up --detach --join-file /run/link >&2 || false
            fails 1 'cannot store the invitation' on ada invite --expires 1h
            on ada status | grep 'links cannot be stored' >&2
            on ada invite --close >&2
            crash ada; rm $state/ballast; on ada up --detach >&2
            [ -z "$(uses ada)" ]
            on ada peers | grep 'no peers' >&2
            """#
        )
    }

    @Test("the path of the control socket may have 107 bytes")
    func longSocketPath() throws {
        try Lan.run(
            #"""
            \#(Self.helpers)
            ip link set lo up
            export HUDDLE_HOME=/run/$(printf %081d 0)
            huddle up --detach >&2
            HUDDLE_HOME+=0
            fails 2 'more than 107 bytes' huddle up --detach
            """#
        )
    }

    @Test("HUDDLE_HOME holds all files of a node, and without HOME the account's home does")
    func homes() throws {
        try Lan.run(
            #"""
            ip link set lo up
            mkdir /run/scratch /run/user-home; cd /run/scratch
            export HOME=/run/user-home XDG_RUNTIME_DIR=/run/user-home XDG_STATE_HOME=/run/user-home
            for name in ada bob; do HUDDLE_HOME=$name huddle up --detach --name $name --accept all >&2; done
            HUDDLE_HOME=bob huddle join $(HUDDLE_HOME=/run/scratch/ada huddle invite --code) >&2
            echo tea | HUDDLE_HOME=ada huddle send - --name note >&2
            grep -q tea bob/downloads/note
            [ -z "$(ls -A /run/user-home)" ]

            sed 's,^root:\(.*\):/root:,root:\1:/run/account:,' /etc/passwd >/run/passwd
            mount --bind /run/passwd /etc/passwd
            env -u HOME -u XDG_STATE_HOME huddle up --detach >&2
            test -f /run/account/.local/share/huddle/identity.key
            """#
        )
    }
}
