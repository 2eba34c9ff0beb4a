"""The page in Chromium: the owner's panels, chat and files."""

import json
import os
import re

from harness import Browser, Case, User, until

MARKUP = "<img src=x onerror=alert(1)>"


class RoomTests(Case):
    def test_a_guest_chats_and_exchanges_files(self):
        ada = User(self.world, "ada").up("--accept", "all", "--accept-dir", str(self.world.folder / "inbox"))
        chat = ada.start("chat")
        link = ada.web().links["guestURL"]
        guest = Browser(self.world, link, MARKUP)
        chat.event("from", f"{MARKUP} (guest of ada)".__eq__)
        self.assertIn(MARKUP, ada.run("status"))

        guest.element("#message").send_keys("<b>hello</b>\n")
        self.assertEqual(chat.event("text")["text"], "<b>hello</b>")
        ada.run("chat", "<script>hi</script>")
        guest.sees("chat", f"{MARKUP} (guest of ada) <b>hello</b>\nada <script>hi</script>")
        self.assertEqual(guest.evaluate("document.querySelectorAll('img, script').length"), 2)

        photo = self.world.folder / "<é> 100%.bin"
        photo.write_bytes(os.urandom(3_000_000))
        guest.element("#upload").send_keys(str(photo))
        self.assertEqual(until((self.world.folder / "inbox" / photo.name).exists, "the upload"), True)
        self.assertEqual((self.world.folder / "inbox" / photo.name).read_bytes(), photo.read_bytes())

        notes = ada.home / "notes.html"
        notes.write_bytes(os.urandom(500_000))
        ada.run("send", str(notes), "--no-wait")
        guest.element("[aria-label='Download notes.html']").click()
        self.assertEqual(guest.download("notes.html"), notes.read_bytes())

        guest.driver.get(link)
        guest.sees("chat", "<b>hello</b>")
        guest.sees("files", photo.name)
        self.assertEqual(guest.driver.get_log("browser"), [])
        guest.driver.get("about:blank")
        chat.event("event", "left".__eq__)

    def test_the_owner_sees_the_mesh_respond_to_faults(self):
        ada = User(self.world, "ada").up()
        page = Browser(self.world, ada.start("web").event("url")["url"])
        page.sees("elections", "ada leads")
        page.element("#invite").click()
        page.sees("invitation", "huddle join")
        bob = User(self.world, "bob").up("--no-room")
        bob.run("join", page.scan("#invitation .qr"))
        User(self.world, "cy").join(ada)
        page.sees("links", "cy\ndirect, 127.0.0.1")
        bob.run("values", "set", "colour", MARKUP)
        page.sees("values", f"colour = {MARKUP}")

        page.element("#conditions").send_keys("nonsense\n")
        page.sees("error", "onsense")
        page.element("#conditions").clear()
        page.element("#conditions").send_keys("delay 100ms\n")
        until(lambda: re.search(r"RTT\s+[12]\d\d", page.text("links")), lambda: page.text("links"))
        page.element("#clear").click()
        until(lambda: not page.text("faults"), "the faults to end")

        page.element("#cut").click()
        page.sees("faults", "cut")
        until(lambda: "ada" not in leader(bob), "another leader")
        until(lambda: "direct" not in page.text("links"), lambda: page.text("links"))
        ada.run("values", "set", "colour", "red")
        bob.run("values", "set", "colour", "blue")
        page.element("#clear").click()
        page.sees("conflicts", "colour")
        page.sees("elections", f"{leader(bob)} leads")

    def test_both_pages_survive_a_restart_of_the_node(self):
        ada = User(self.world, "ada").up()
        links = ada.web().links
        owner, guest = Browser(self.world, links["url"]), Browser(self.world, links["guestURL"], "Bo")
        ada.run("down")
        owner.sees("banner", "not running")
        ada.up()
        until(lambda: not owner.text("banner"), "the page to reconnect")
        owner.sees("people", "Bo")
        owner.element("#message").send_keys("back again\n")
        guest.sees("chat", "ada back again")
        guest.element("#message").send_keys("so am I\n")
        owner.sees("chat", "Bo (guest of ada) so am I")

        owner.element("#access li button").click()
        guest.sees("banner", "revoked")
        self.assertNotIn("back again", guest.element("body").text)


def leader(user):
    members = json.loads(user.run("status", "--json"))["room"].get("members", [])
    return next((member["name"] for member in members if member["isLeader"]), "ada or nobody")
