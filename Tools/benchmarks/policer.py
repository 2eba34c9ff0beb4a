"""Measures transfers through the kernel's token bucket, in network namespaces; see Tools/bench."""

import argparse
import itertools
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from namespaces import Host

SECONDS = 20
LEAST_USED, MOST_DROPPED = 0.8, 0.1


def transfer(huddle: str, megabits: int, milliseconds: int) -> tuple[float, float]:
    """Returns the share of the policer's rate that became goodput, and the share of packets it dropped."""
    with ExitStack() as stack:
        sender, receiver = Host(stack), Host(stack)
        sender.run(*f"ip link add eth0 type veth peer name eth0 netns {receiver.pid}".split())
        for number, host in enumerate((sender, receiver), 1):
            # With segmentation offload, the policer would drop whole batches.
            host.run("sh", "-ec", f"""ip link set lo up; ip addr add 10.79.0.{number}/24 dev eth0
                ip link set eth0 addrgenmode none; ip link set eth0 gso_max_segs 1 up""")
            host.run(huddle, "up", "--detach", "--name", f"n{number}")
            stack.callback(host.run, huddle, "down")
        code = json.loads(sender.run(huddle, "invite", "--json"))["code"]
        receiver.run(huddle, "join", code, "--at", "10.79.0.1")
        receiver.run(huddle, "fault", "set", f"delay {milliseconds}ms")
        receiver.run("nft", f"""table inet link {{ chain input {{
            type filter hook input priority 0
            meta l4proto udp counter
            meta l4proto udp limit rate over {megabits * 125_000} bytes/second burst 60 kbytes counter drop
            }}; }}""")
        report = sender.run(huddle, "perf", "n2", "--seconds", str(SECONDS), "--json").splitlines()[-1]
        offered, dropped = (
            part["counter"]["packets"]
            for entry in json.loads(receiver.run("nft", "-j", "list", "ruleset"))["nftables"]
            for part in entry.get("rule", {}).get("expr", []) if "counter" in part)
    return json.loads(report)["goodputBitsPerSecond"] / (megabits * 1e6), dropped / offered


def main() -> int:
    """Prints each run, and fails if one misses a target."""
    parser = argparse.ArgumentParser(prog="Tools/bench policer")
    parser.add_argument("--huddle", help=argparse.SUPPRESS)
    parser.add_argument("--rates", type=int, nargs="+", default=[2, 10, 100], metavar="MBIT/S")
    parser.add_argument("--rtts", type=int, nargs="+", default=[2, 20, 100], metavar="MS")
    parser.add_argument("--runs", type=int, default=1, metavar="N", help="runs of each link (default: 1)")
    parser.add_argument("--jobs", type=int, default=3, metavar="N", help="links at a time (default: 3)")
    options = parser.parse_args()
    links = list(itertools.product(options.rtts, options.rates)) * options.runs
    misses = 0
    with ThreadPoolExecutor(options.jobs) as pool:
        results = pool.map(lambda link: transfer(options.huddle, link[1], link[0]), links)
        for (milliseconds, megabits), (used, dropped) in zip(links, results):
            is_met = used >= LEAST_USED and dropped < MOST_DROPPED
            misses += not is_met
            print(f"{megabits:>4} Mbit/s {milliseconds:>4} ms: {used:>4.0%} used, {dropped:>5.1%} dropped"
                  + ("" if is_met else "  MISSED"), flush=True)
    return int(misses > 0)


if __name__ == "__main__":
    sys.exit(main())
