"""A player that broadcasts numbered moves, checks those of the others, and measures its lag."""

import itertools
import json
import os
import sys
import time

import huddle

LANE: huddle.Lane = "reliable"
INTERVAL = 0.05


def main() -> None:
    node = huddle.connect()
    inbox = node.subscribe("moves", lane=LANE)
    # A restarted player numbers its moves from the start.
    life = f"{os.environ.get('HUDDLE_NODE', 'player')}/{os.getpid()}"
    numbers = itertools.count(1)
    latest: dict[str, int] = {}
    due = time.monotonic()
    while True:
        if time.monotonic() >= due:
            due = time.monotonic() + INTERVAL
            own = {"life": life, "number": next(numbers), "sent": time.monotonic()}
            node.publish("moves", json.dumps(own), lane=LANE, confirm="accepted")
        try:
            message = inbox.receive(timeout=due - time.monotonic())
        except huddle.Timeout:
            continue
        move = json.loads(message.payload)
        if "echo" in move:
            if move["life"] == life:
                print(json.dumps({"metric": "lag", "value": (time.monotonic() - move["echo"]) * 1000}))
            continue
        expected = latest.get(move["life"], move["number"] - 1) + 1
        if move["number"] != expected:
            sys.exit(f"expected move {expected} of {message.sender.name}, but got {move['number']}")
        latest[move["life"]] = move["number"]
        echo = json.dumps({"life": move["life"], "echo": move["sent"]})
        node.publish("moves", echo, to=message.sender, lane=LANE, confirm="accepted")


if __name__ == "__main__":
    main()
