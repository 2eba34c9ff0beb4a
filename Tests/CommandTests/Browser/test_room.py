"""The page in Chromium: the owner's panels, chat and files."""

import contextlib
import json
import os
import re
import urllib.parse
import zipfile

from harness import Browser, Case, User, begin, fetch, join, section, until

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
        until(lambda: "saved as" in ada.run("files"), "the node to take over the upload")
        self.assertIn(f"{MARKUP} (guest of ada)", ada.run("files"))
        self.assertEqual(os.listdir(self.world.folder / "inbox"), [photo.name])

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

    def test_a_batch_of_uploads_is_kept_and_each_has_its_result(self):
        ada = User(self.world, "ada").up()
        web = ada.web()
        guest = Browser(self.world, web.links["guestURL"], "Bo")
        paths = [self.world.folder / f"photo{number:03}.jpg" for number in range(170)]
        for path in paths:
            path.write_text(path.name)
            os.utime(path, (1_500_000_000,) * 2)
        os.truncate(paths[1], 2**31 + 1)
        guest.element("#upload").send_keys("\n".join(map(str, paths)))
        guest.sees("upload-status", "169 of 170 sent, 1 not sent")
        self.assertIn("at most 2 GiB", guest.element("#uploads .bad").get_attribute("textContent"))
        guest.element("#uploads button").click()
        guest.sees("upload-status", "168 of 169")
        guest.driver.execute_script("""
            const dataTransfer = new DataTransfer();
            dataTransfer.items.add(new File(["tea"], "photo000.jpg"));
            document.body.dispatchEvent(new DragEvent("drop", {dataTransfer, bubbles: true}));""")
        guest.sees("upload-status", "169 of 170")
        web.stop()
        guest.sees("banner", "The host has quit. ")
        saved = ada.home / "Downloads/Huddle"
        self.assertEqual(len(os.listdir(saved)), 170)
        self.assertEqual((saved / "photo000 (2).jpg").read_text(), "tea")
        self.assertEqual((saved / "photo169.jpg").stat().st_mtime, 1_500_000_000)

    def test_downloads_of_folders_and_ranges(self):
        ada = User(self.world, "ada").up()
        (ada.home / "été/sub").mkdir(parents=True)
        (ada.home / "été/sub/ü.txt").write_text("0123456789")
        (ada.home / "été" / ("long" * 60)).symlink_to("sub/ü.txt")
        for name in ["caf\udce9.txt", "café.txt", "a\\b"]:
            (ada.home / "été" / name).write_text(ascii(name))
        ada.run("send", "été", "été/sub/ü.txt", "--no-wait")
        link = ada.web().links["guestURL"]
        guest, url = Browser(self.world, link, "Bo"), join(link, "Cy")
        guest.element("[aria-label='Download été']").click()
        guest.download("été.zip")
        with zipfile.ZipFile(guest.downloads / "été.zip") as archive:
            self.assertEqual(archive.read("été/sub/ü.txt"), b"0123456789")
            self.assertEqual(archive.read("été/" + "long" * 60), "sub/ü.txt".encode())
            for name, original in [("café (2).txt", "caf\udce9.txt"), ("café.txt",) * 2, ("a_b", "a\\b")]:
                self.assertEqual(archive.read("été/" + name).decode(), ascii(original))

        file = section(url, "files", lambda files: len(files) == 2)[1]["id"]
        tag = fetch(url + f"files/{file}")[1]["ETag"]
        for headers, expected in [
            ({"Range": "bytes=2-3", "If-Range": tag}, (206, b"23")),
            ({"Range": "bytes=2-3", "If-Range": '"other"'}, (200, b"0123456789")),
            ({"Range": "bytes=0-1,4-5"}, (200, b"0123456789")),
            ({"Range": "lines=1-2"}, (200, b"0123456789")),
            ({"Range": "bytes=10-"}, (416, b"")),
        ]:
            self.assertEqual(fetch(url + f"files/{file}", headers=headers)[::2], expected, headers)

    def test_a_folder_that_has_lost_a_file_gives_no_archive(self):
        ada = User(self.world, "ada").up()
        (ada.home / "album").mkdir()
        for name in "ab":
            (ada.home / "album" / name).write_text(name)
        ada.run("send", "album", "--no-wait")
        owner = Browser(self.world, ada.web().links["url"])
        link = owner.element("[aria-label='Download album']").get_attribute("href")
        self.assertEqual(fetch(link)[0], 200)
        (ada.home / "album/b").unlink()
        self.assertEqual(fetch(link)[0], 410)

    def test_downloads_are_streamed_from_the_member_who_has_them(self):
        ada = User(self.world, "ada").up()
        bob, url = User(self.world, "bob").join(ada), join(ada.web().links["guestURL"], "Bo")
        contents = [os.urandom(size) for size in [20_000_000] + [2_500_000] * 5 + [0]]
        for number, content in enumerate(contents):
            (bob.home / str(number)).write_bytes(content)
        bob.run("send", *map(str, range(len(contents))), "--no-wait")
        files = section(url, "files", lambda files: len(files) == len(contents))
        # All are open at once, and the first one twice.
        bodies = [begin(url + f"files/{file['id']}") for file in files + files[:1]]
        for body, content in reversed(list(zip(bodies, contents + contents[:1]))):
            with contextlib.closing(body):
                self.assertTrue(body.read() == content)
        self.assertLess(sum(path.stat().st_size for path in (ada.home / ".cache").rglob("*")), 1_000_000)

    def test_a_phone_can_send_files_with_odd_names_from_its_first_screen(self):
        ada = User(self.world, "ada").up()
        guest = Browser(self.world, ada.web().links["guestURL"], "Bo")
        metrics = {"width": 360, "height": 520, "deviceScaleFactor": 1, "mobile": True}
        guest.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
        guest.wait("document.getElementById('choose').getBoundingClientRect().bottom < innerHeight - scrollY")
        for name, saved in [("a\u202egpj.exe", "agpj.exe"), ("a\nb\x85", "a_b_")]:
            reply = fetch(guest.driver.current_url + "upload/" + urllib.parse.quote(name), b"tea")
            self.assertEqual(json.loads(reply[2])["name"], saved)

    def test_many_tabs_share_one_stream(self):
        ada = User(self.world, "ada").up()
        url = ada.start("web").event("url")["url"]
        page = Browser(self.world, url)
        first = page.driver.current_window_handle
        for _ in range(7):
            page.sees("people", "ada")
            page.driver.switch_to.new_window("tab")
            page.driver.get(url)
        page.sees("people", "ada")
        page.element("#message").send_keys("ahoy\n")
        page.sees("chat", "ada ahoy")
        page.driver.close()
        page.driver.switch_to.window(first)
        ada.attempt("chat", "still there")
        page.sees("chat", "ada ahoy\nada still there")

    def test_the_owner_sees_the_mesh_respond_to_faults(self):
        ada = User(self.world, "ada").up("--room", "den", "--policy", "available")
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
