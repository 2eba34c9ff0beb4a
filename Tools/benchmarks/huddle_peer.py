"""Huddle in python_client.py: two programs, each beside its own node. As a script, it is the far one."""

import sys
import tempfile

import huddle
from huddle.cluster import Cluster
from message_peer import Link, order, ordered_messages, timed


def serve(path: str) -> None:
    node = huddle.connect(path)
    for message in node.subscribe("request"):
        if message.is_call:
            message.reply(message.payload)
        elif not message.payload[0]:
            node.post("reply", message.payload)
        else:
            for payload in ordered_messages(message.payload):
                node.post("reply", payload)
            node.flush()


def start_node(link: Link, program: str, *options: str, is_far: bool) -> huddle.Node:
    home = link.stack.enter_context(tempfile.TemporaryDirectory())
    link.start("env", f"HUDDLE_HOME={home}", program, "up", "--json", *options, is_far=is_far)
    return link.stack.enter_context(huddle.connect(f"{home}/run/huddle/node.sock", reconnect=True))


class HuddlePeer:
    def __init__(self, link: Link, program: str) -> None:
        near = start_node(link, program, "--name=near", "--room=bench", is_far=False)
        far = start_node(link, program, "--name=far", "--no-room", is_far=True)
        far.request("room.join", target=near.request("invite.open")["link"])
        link.start_echo(__file__, far.path)
        self._node = link.stack.enter_context(huddle.connect(near.path))
        self._replies = self._node.subscribe("reply")
        Cluster.wait_until(lambda: self._node.publish("request", bytes(1)).received)
        self._replies.receive(30)

    @property
    def cipher(self) -> str:
        return str(self._node.request("peers")["peers"][0]["cipher"])

    def round_trips(self, count: int, payload: bytes, pause: float) -> list[float]:
        def round_trip() -> None:
            self._node.post("request", payload)
            self._replies.receive()

        return timed(round_trip, count, pause)

    def calls(self, count: int, payload: bytes, pause: float) -> list[float]:
        return timed(lambda: self._node.call("request", payload), count, pause)

    def receive_stream(self, count: int, size: int) -> None:
        self._node.post("request", order(count, size))
        for _ in zip(range(count), self._replies):
            pass


if __name__ == "__main__":
    serve(sys.argv[1])
