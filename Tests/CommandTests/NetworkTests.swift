import Testing

@Suite(
    "Ordinary networks",
    .sideBySide,
    .enabled(if: Lan.isAvailable, "needs root, namespaces and nft")
)
struct NetworkTests {
    @Test(
        "a host with two interfaces and three addresses on one LAN is joined by code, and at each address"
    )
    func severalAddresses() throws {
        try Lan.run(
            """
            host ada 10.1.0.1; host bob 10.1.0.2
            plug ada wlan0 lan 10.1.0.11/24; ip -n ada address add 10.1.0.21/24 dev eth0
            room --code ada bob
            no_multicast ada bob; filter bob 'ct state established accept; drop'
            for address in 10.1.0.1 10.1.0.11:18518 10.1.0.21; do
                on bob leave; on bob join "$(on ada invite --code)" --at $address
                on bob peers | grep "${address%:*}:18518"
            done
            """
        )
    }

    @Test("25 container bridges affect neither links nor discovery")
    func containerBridges() throws {
        let link = try Lan.run(
            """
            host ada; host bob 10.1.0.2
            for n in {1..25}; do
                bridge=br-$(printf %012x $n)
                ip -n ada link add $bridge up type veth peer inner$n; ip -n ada link set inner$n up
                ip -n ada address add 172.17.$n.1/24 dev $bridge
            done
            plug ada wlan0 lan 10.1.0.1/24
            room --code ada bob
            on ada invite --link
            """
        )
        #expect(link.split(separator: "&").dropFirst(4) == ["a=10.1.0.1:18518\n"])
    }

    @Test("on a LAN with public addresses, a player reaches other machines directly")
    func publicAddresses() throws {
        try Lan.run(
            """
            host ada 198.51.100.1; host bob 198.51.100.2; no_multicast ada bob
            room --link ada bob
            ffmpeg -v error -f lavfi -i anullsrc=d=600:r=8000 film.wav
            sleep 400 | on ada watch film.wav --headless --name player --json >/dev/null &
            eventually "on bob peers | grep 'player.*198.51.100.1:18524 *connected'"
            sleep 400 | on bob watch film.wav --headless --name other --json >other.out &
            eventually "grep 'name.:.player.,.state.:.ready' other.out"
            """
        )
    }

    @Test("one code admits a whole party to a film, also by host name on another port")
    func party() throws {
        try Lan.run(
            """
            host ada 10.1.0.1; host bob 10.1.0.2; host cy 10.1.0.3; no_multicast cy
            echo 10.1.0.1 ada.example >hosts; mount --bind hosts /etc/hosts
            ffmpeg -v error -f lavfi -i anullsrc=d=600:r=8000 film.wav
            view() { sleep 400 | on $1 watch film.wav --headless --name $1 "${@:2}" >$1.out 2>&1; }
            view ada --port 5000 &
            eventually "grep 'huddle:?.*10.1.0.1:5000' ada.out"
            code=$(grep -om1 '[0-9][0-9]-[0-9A-Z]\\{7\\}' ada.out | head -1)
            view bob --join $code & view cy --join $code --at ada.example:5000 &
            eventually "grep 'bob joined' ada.out && grep 'cy joined' ada.out"
            """
        )
    }

    private static let meshCheck = """
        room --link ada bob cy
        eventually "on bob peers | grep 'cy.*100.64.0.3:18518 *connected'"
        eventually "on bob chat hello | grep 'delivered to.*cy'"
        """

    @Test("members with Tailscale's addresses connect to each other")
    func sharedAddressSpace() throws {
        try Lan.run(
            "host ada 100.64.0.1; host bob 100.64.0.2; host cy 100.64.0.3; no_multicast ada bob cy\n"
                + Self.meshCheck
        )
    }

    @Test(
        "three nodes form a room over WireGuard",
        .enabled(if: Lan.hasWireGuard, "needs wireguard-go")
    )
    func wireGuard() throws {
        try Lan.run(
            """
            names=(- ada bob cy)
            for n in 1 2 3; do host ${names[n]} 10.1.0.$n; (umask 077; wg genkey >key$n); done
            for n in 1 2 3; do
                name=${names[n]}
                at $name wireguard-go wg$n >/dev/null 2>&1
                for m in 1 2 3; do
                    ((m == n)) || at $name wg set wg$n listen-port 51820 private-key key$n \\
                        peer $(wg pubkey <key$m) endpoint 10.1.0.$m:51820 allowed-ips 100.64.0.$m
                done
                ip -n $name address add 100.64.0.$n/10 dev wg$n; ip -n $name link set wg$n mtu 1280 up
                filter $name 'iif eth0 udp dport != 51820 drop'
            done
            \(Self.meshCheck)
            """
        )
    }

    @Test("a reliable stream survives a move of one end, and then of both")
    func moving() throws {
        let summary = try Lan.run(
            """
            host ada 10.1.0.1; host bob 10.1.0.2
            room --code ada bob
            log=/run/ada/.local/state/huddle/node.log
            on ada ping bob --count 360 --interval 16ms --json >pings &
            eventually 'test -s pings'
            ip -n bob link del eth0; plug bob eth1 lan 10.1.0.12/24
            eventually "grep 'bob.*is now 10.1.0.12' $log"
            ip -n ada link del eth0; ip -n bob link del eth1
            plug ada eth2 hotspot 10.5.0.1/24; plug bob eth2 hotspot 10.5.0.2/24
            wait $!
            eventually "grep 'bob.*is now 10.5.0.2' $log"
            tail -1 pings
            """
        )
        #expect(summary.contains(#""received":360"#), "\(summary)")
    }

    @Test(
        "without multicast, a room re-forms after all restart, and --at finds members that have moved"
    )
    func restart() throws {
        try Lan.run(
            """
            host ada 10.1.0.1; host bob 10.1.0.2; no_multicast ada bob
            on ada up --detach --port 5000; on ada down
            room --link ada bob
            on ada down; on bob down; on ada up --detach | grep 'UDP 5000'; on bob up --detach
            eventually 'shares ada bob'
            on ada down; on bob down
            for name in ada bob; do ip -n $name link del eth0; done
            plug ada eth1 lan 10.2.0.1/24; plug bob eth1 lan 10.2.0.2/24
            on ada up --detach; on bob up --detach
            on ada join --at 10.2.0.2 | grep 'reconnected to room den'
            eventually 'shares bob ada'
            """
        )
    }

    @Test("a guest that admits only replies joins by code, and a firewalled inviter learns the fix")
    func firewall() throws {
        try Lan.run(
            """
            host ada 10.1.0.1; host bob 10.1.0.2; host cy 10.1.0.3; host dee 10.1.0.4
            for name in bob cy; do filter $name 'ct state established accept; drop'; done
            room --code ada bob cy
            eventually "on bob peers | grep 'cy.*10.1.0.3:18518 *connected'"
            on ada doctor
            on bob doctor >report && false
            grep 'ufw allow 18517:18525/udp\\|add-port=18517-18525/udp' report
            filter ada 'ct state established accept; udp dport 18517 accept; drop'
            on ada doctor | grep 'drops data ports'
            on dee up --detach
            on dee join "$(on bob invite --code)" 2>error && false
            grep 'firewall.*18517' error
            """
        )
    }

    @Test("a third member relays until the direct path works")
    func relay() throws {
        try Lan.run(
            """
            host ada 10.1.0.1; host bob 10.1.0.2; host cy 10.1.0.3
            filter bob 'ip saddr 10.1.0.3 drop'
            room --code ada bob cy
            eventually "on bob peers | grep 'cy.*via ada' && on bob chat hello | grep 'delivered to.*cy'"
            on bob ping cy --count 3 --interval 10ms --size 16000 --json | grep '"received":3'
            filter bob accept
            eventually "on bob peers | grep 'cy.*10.1.0.3:18518 *connected'"
            filter cy 'ip saddr 10.1.0.2 drop'
            on bob chat again | grep 'delivered to.*cy'
            eventually "grep 'cy.*is now via ada' /run/bob/.local/state/huddle/node.log"
            """
        )
    }

    @Test(
        "--interface limits the link and what the node accepts, and --at takes a link-local address"
    )
    func interfaces() throws {
        try Lan.run(
            """
            host ada 10.1.0.1; host bob 10.1.0.2
            for name in ada bob; do
                at $name sysctl -qw net.ipv6.conf.default.{disable_ipv6,accept_dad}=0
                filter $name 'meta l4proto udp meta pkttype != host drop'
            done
            plug ada eth1 other fe80::1/64; plug bob eth1 other fe80::2/64
            on ada up --detach --interface eth7 && false
            on ada up --detach --interface eth1; on bob up --detach
            on ada invite --link | grep -v 10.1.0.1
            on bob join "$(on ada invite --code)" --at 10.1.0.1 && false
            on bob join "$(on ada invite --code)" --at fe80::1%eth1
            """
        )
    }

    @Test("a copied identity and a full disk are named, and the node recovers once there is space")
    func machineFaults() throws {
        try Lan.run(
            """
            host ada 10.1.0.1; host bob 10.1.0.2; host twin 10.1.0.3
            mkdir /run/bob/.local; mount -t tmpfs -o size=256k none /run/bob/.local
            on ada up --detach --room den; on bob up --detach --no-room
            cat /dev/zero >/run/bob/.local/filler || true
            on bob join "$(on ada invite --code)" 2>&1 | grep 'cannot be stored.*space'
            on bob status | grep 'cannot be stored'
            rm /run/bob/.local/filler
            eventually '! on bob status | grep warning'
            cp -a /run/bob/.local /run/twin; on twin up --detach || true
            eventually "on bob status | grep 'identity.*huddle keys path'"
            """
        )
    }
}
