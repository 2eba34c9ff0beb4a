"""zenoh in python_client.py: two peers that share a TCP connection. As a script, it is the far one."""

import importlib
import json
import time
from typing import Any

from message_peer import NEAR, Link, order, ordered_messages, timed

zenoh = importlib.import_module("zenoh")


def open_session(role: str) -> Any:
    configuration = zenoh.Config()
    configuration.insert_json5("scouting/multicast/enabled", "false")
    configuration.insert_json5(f"{role}/endpoints", json.dumps([f"tcp/{NEAR}:7447"]))
    return zenoh.open(configuration)


def lossless_publisher(session: Any, key: str) -> Any:
    """By default, zenoh drops what a subscriber is too slow for."""
    return session.declare_publisher(key, congestion_control=zenoh.CongestionControl.BLOCK)


def serve() -> None:
    session = open_session("connect")
    replies = lossless_publisher(session, "reply")
    session.declare_queryable("call", lambda query: query.reply("call", query.payload))
    requests = session.declare_subscriber("request")
    for sample in requests:
        request = sample.payload.to_bytes()
        if not request[0]:
            replies.put(request)
        else:
            for payload in ordered_messages(request):
                replies.put(payload)


class ZenohPeer:
    def __init__(self, link: Link) -> None:
        self._session = link.stack.enter_context(open_session("listen"))
        self._requests = lossless_publisher(self._session, "request")
        self._replies = self._session.declare_subscriber("reply")
        link.start_echo(__file__)
        while not self._requests.matching_status.matching:
            time.sleep(0.1)

    def round_trips(self, count: int, payload: bytes, pause: float) -> list[float]:
        def round_trip() -> None:
            self._requests.put(payload)
            self._replies.recv().payload.to_bytes()

        return timed(round_trip, count, pause)

    def calls(self, count: int, payload: bytes, pause: float) -> list[float]:
        return timed(lambda: self._session.get("call", payload=payload).recv(), count, pause)

    def receive_stream(self, count: int, size: int) -> None:
        self._requests.put(order(count, size))
        for _, sample in zip(range(count), self._replies):
            sample.payload.to_bytes()


if __name__ == "__main__":
    serve()
