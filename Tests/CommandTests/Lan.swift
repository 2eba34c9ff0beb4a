import Foundation
import Glibc
import Testing

/// Runs bash scripts on machines made of network namespaces, which end with the script.
enum Lan {
    static let isAvailable =
        getuid() == 0
        && system("unshare -nmpf true && PATH=$PATH:/usr/sbin command -v nft >/dev/null") == 0
    static let hasWireGuard =
        system("test -c /dev/net/tun && command -v wg wireguard-go >/dev/null") == 0

    private static let functions = #"""
        set -eE -o pipefail
        trap 'echo "failed: $BASH_COMMAND" >&2; tail -n 20 /run/*/.local/state/huddle/node.log >&2' ERR
        mount -t tmpfs none /run
        unset "${!XDG_@}"
        at() { HOME=/run/$1 XDG_RUNTIME_DIR=/run/$1/run nsenter --net=/run/netns/$1 "${@:2}"; }
        on() { at $1 huddle "${@:2}"; }
        # plug HOST DEVICE SWITCH ADDRESS
        plug() {
            ip link add $3 up type bridge mcast_snooping 0 2>/dev/null || true
            ip link add $1-$2 up master $3 type veth peer $2 netns $1
            ip -n $1 address add $4 dev $2
            ip -n $1 link set $2 up
        }
        # host NAME [ADDRESS [SWITCH]]
        host() {
            mkdir -p -m 700 /run/$1/run
            ip netns add $1
            ip -n $1 link set lo up
            at $1 sysctl -qw net.ipv6.conf.default.disable_ipv6=1
            [ -z "$2" ] || plug $1 eth0 ${3:-lan} $2/24
        }
        # filter HOST RULES: replaces the rules for incoming packets.
        filter() {
            at $1 nft "flush ruleset; table inet t { chain c { type filter hook input priority 0; iif lo accept; $2; }; }"
        }
        no_multicast() { for name; do filter $name 'meta pkttype != host drop'; done; }
        eventually() {
            local end=$((SECONDS + 120))
            until eval "$1" >/dev/null 2>&1; do
                ((SECONDS < end)) || { echo "never true: $1" >&2 && false; }
                sleep .2
            done
        }
        # room FORM HOST...: the first host invites the others by --code or --link.
        room() {
            on $2 up --detach --name $2 --room den >&2
            local invitation=$(on $2 invite --uses 9 $1) name
            for name in "${@:3}"; do
                on $name up --detach --name $name --no-room >&2
                on $name join "$invitation" >&2
            done
        }
        shares() { local mark=$RANDOM; on $1 values set k $mark && sleep .2 && on $2 values get k | grep -qx $mark; }
        """#

    /// Returns the output of a script that must succeed.
    @discardableResult
    static func run(_ script: String) throws -> String {
        let home = try Home()
        defer { home.remove() }
        return try home.shell(
            "\(functions)\n\(script)\n",
            under: "timeout -s KILL 400 unshare -nmpf --mount-proc --kill-child"
        )
    }
}
