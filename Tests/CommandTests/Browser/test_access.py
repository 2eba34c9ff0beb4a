"""Tokens, origins, certificates and limits, through plain HTTP requests."""

import contextlib
import hashlib
import http.client
import json
import os
import socket
import ssl
import subprocess
import urllib.parse

from harness import Case, User, begin, fetch, join, section, until

READS = ["", "app.js", "identity", "clock", "events", "files/1", "film/1/original", "../", "missing"]
OWNER_ACTIONS = {"invite": {}, "setFault": {"conditions": "loss 100%"}, "clearFaults": {}, "revoke": {}}
ACTIONS = {
    "chat": {"text": "hi"},
    "fetch": {"file": "1"},
    "playback": {"command": {"play": {}}},
    "upload/a": b"a",
}


def address(url):
    return "127.0.0.1", urllib.parse.urlsplit(url).port


def with_token(url, token):
    return urllib.parse.urljoin(url, f"/{token}/")


class AccessTests(Case):
    def setUp(self):
        super().setUp()
        self.ada = User(self.world, "ada").up("--room", "hideout")

    def serve(self, *words):
        self.web = self.ada.web(*words)
        return self.web.links["url"], self.web.links["guestURL"]

    def test_without_a_token_every_route_gives_the_same_answer(self):
        owner, link = self.serve()
        guest = join(link, "Bo")
        strangers = [with_token(owner, "0" * 32), with_token(link, "x"), urllib.parse.urljoin(link, "/")]
        # A token works only on its own listener.
        strangers += [with_token(link, owner.split("/")[3]), with_token(owner, guest.split("/")[3])]
        answers = {fetch(url + path)[::2] for url in strangers for path in READS}
        actions = ACTIONS | OWNER_ACTIONS | {"join": {"name": "Eve"}}
        answers |= {fetch(url + path, body)[::2] for url in strangers[:2] for path, body in actions.items()}
        self.assertEqual(
            answers, {(403, b'{"error":"this link is invalid or has expired; ask the host for a new one"}')}
        )

    def test_guests_cannot_act_as_the_owner(self):
        owner, link = self.serve()
        self.ada.run("values", "set", "colour", "mauve")
        bob, private = User(self.world, "bob").join(self.ada), self.ada.home / "private.txt"
        private.write_text("for bob")
        self.ada.run("send", str(private), "--to", "bob", "--no-wait")
        guest, file = join(link, "Bo"), section(owner, "files")[0]["id"]
        until(lambda: "private.txt" in bob.run("files", "list"), "the offer")
        for url in [link, guest]:
            for action, body in OWNER_ACTIONS.items():
                self.assertEqual(fetch(url + action, body)[0], 403, action)
        for path in ["events", "clock", f"files/{file}"]:
            self.assertEqual(fetch(link + path)[0], 403, path)
        self.assertEqual(fetch(link + "chat", ACTIONS["chat"])[0], 403)
        self.assertEqual(fetch(guest + "fetch", {"file": file})[0], 403)
        self.assertEqual(fetch(guest + f"files/{file}")[0], 404)
        self.assertEqual(fetch(guest + "join", {"name": "Eve"})[0], 403)
        with contextlib.closing(begin(guest + "events")) as events:
            state = json.loads(events.readline()[6:])
        self.assertLessEqual(set(state), {"room", "files", "chat", "film"})
        self.assertNotRegex(json.dumps(state), "private|mauve|127.0.0.1")

    def test_other_hosts_and_origins_are_refused(self):
        for url in self.serve():
            status, headers, _ = fetch(url)
            self.assertEqual(status, 200)
            self.assertIn("default-src 'none'; script-src 'self'", headers["Content-Security-Policy"])
            for header in [{"Host": "films.example"}, {"Origin": "http://127.0.0.1:1"}, {"Origin": "null"}]:
                self.assertEqual(fetch(url + "identity", headers=header)[0], 403, header)
                self.assertEqual(fetch(url + "join", {"name": "Eve"}, header)[0], 403, header)

    def test_revoking_ends_streams_and_replaces_the_link(self):
        owner, link = self.serve()
        bo, cy = join(link, "Bo"), join(link, "Cy")
        with contextlib.closing(begin(bo + "events")) as events:
            fetch(owner + "revoke", {"guest": "Bo"})
            self.assertRaises(http.client.IncompleteRead, events.read)
        renewed = self.web.event("guestURL")["guestURL"]
        self.assertEqual([fetch(url)[0] for url in [bo, link, cy, renewed]], [403, 403, 200, 200])
        self.ada.run("leave")
        # Revoking cuts off a response under way, so polling could fail. The new link follows it.
        self.web.event("guestURL")
        self.assertEqual([fetch(url)[0] for url in [cy, renewed]], [403, 403])

    def test_tokens_expire(self):
        old = self.serve("--expires", "3s")
        self.web.event("url")
        self.assertEqual([fetch(url)[0] for url in old], [403, 403])

    def test_certificates(self):
        def served(link):
            return hashlib.sha256(
                ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(address(link)))
            ).hexdigest()

        first = served(self.serve()[1])
        self.assertEqual(self.web.links["fingerprint"].replace(":", "").lower(), first)
        self.web.stop()
        self.assertEqual(served(self.serve()[1]), first)
        self.web.stop()
        chain, key = str(self.world.folder / "chain.pem"), str(self.world.folder / "key.pem")
        subprocess.run(
            [
                "openssl",
                "req",
                "-x509",
                "-newkey",
                "rsa:2048",
                "-nodes",
                "-subj",
                "/CN=localhost",
                "-out",
                chain,
                "-keyout",
                key,
            ],
            check=True,
            capture_output=True,
        )
        link = self.serve("--cert", chain, "--key", key, "--guest-host", "localhost")[1]
        with socket.create_connection(address(link)) as connection:
            ssl.create_default_context(cafile=chain).wrap_socket(
                connection, server_hostname="localhost"
            ).close()
        self.assertTrue(self.serve("--plain-http")[1].startswith("http://"))
        for words in [["--lan", "--cert", chain], ["--lan", "--cert", key, "--key", key], ["--plain-http"]]:
            self.assertEqual(self.ada.attempt("web", "--interface", "lo", *words).returncode, 2, words)

    def test_bad_input_and_limits(self):
        link = self.serve()[1]
        guest = join(link, "Bo")
        for name in ["", " ", "a\nb", "\x1b[2J", "é" * 33, 7]:
            self.assertEqual(fetch(link + "join", {"name": name})[0], 400, name)
        self.assertEqual(fetch(guest + "chat", b"[" * 60_000)[0], 400)
        self.assertEqual(fetch(guest + "chat", {"text": "x" * 9000})[0], 400)
        for name in ["..", "%2E%2E%2Fa", "x" * 1025]:
            self.assertIn(fetch(guest + "upload/" + name, b"")[0], [400, 404], name)
        for path, size in [("chat", 65_537), ("upload/big", 2**31 + 1)]:
            self.assertEqual(fetch(guest + path, b"", {"Content-Length": str(size)})[0], 413, path)
        until(lambda: 429 in [fetch(link + "join", {})[0] for _ in range(40)], "the rate limit")
        self.assertEqual(fetch(guest + "identity")[0], 200)
        with contextlib.ExitStack() as stack:
            for _ in range(48):
                stack.enter_context(socket.create_connection(address(link)))
            self.assertRaises(OSError, fetch, guest)

    def test_a_stalled_browser_holds_up_nobody(self):
        guest = join(self.serve()[1], "Bo")
        bob, page = User(self.world, "bob").join(self.ada, "--accept", "all"), self.ada.home / "page.html"
        page.write_bytes(os.urandom(30_000_000))
        self.ada.run("send", str(page))
        file = section(guest, "files")[0]["id"]
        with contextlib.closing(begin(guest + "events")), contextlib.closing(
            begin(guest + f"files/{file}")
        ) as body:
            self.assertRegex(body.headers["Content-Disposition"], "^attachment")
            self.assertEqual(body.headers["Content-Type"], "application/octet-stream")
            # Each message makes the chat section, which is sent whole, larger; the socket soon fills.
            for number in range(100):
                bob.run("chat", f"{number} " + "x" * 8000)
            section(guest, "chat", lambda lines: lines[-1]["text"].startswith("99 "))
            self.assertEqual(body.read(), page.read_bytes())
