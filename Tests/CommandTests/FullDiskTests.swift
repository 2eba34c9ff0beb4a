import Testing

@Suite(
    "A disk that has little space",
    .sideBySide,
    .enabled(if: Lan.isAvailable, "needs root and nft")
)
struct FullDiskTests {
    @Test("writes go on although a second copy of the state does not fit, and survive a crash")
    func snapshot() throws {
        let count = try Lan.run(
            #"""
            host ada
            mount -t tmpfs -o size=120m,mode=700 none /run/ada; mkdir -m 700 /run/ada/run
            on ada up --detach --loopback >&2
            seq 5000 | sed "s/.*/{\"key\":\"k&\",\"value\":\"$(printf %04000d 0)\"}/" | paste -sd, |
                sed 's/.*/{"values":[&]}/' >/run/table.json
            on ada values import /run/table.json >&2
            cat /dev/zero >/run/ada/junk && false
            note() { on ada values set note $(printf %016000d $1) >/dev/null; }
            for number in $(seq 2000); do note $number || break; done
            [ $number -lt 2000 ]
            truncate -s -8000000 /run/ada/junk
            eventually 'note 1'
            for number in $(seq 50); do eventually "note $number"; done
            kill -KILL $(cat /run/ada/.local/share/huddle/identity.key.lock)
            eventually 'on ada up --detach'
            eventually '[ $(on ada values get note) = $(printf %016000d 50) ]'
            for number in $(seq 50); do eventually "note $number"; done
            on ada values list | grep -c '^k[0-9]'
            """#
        )
        #expect(count == "5000\n")
    }
}
