"""Films in Chromium, beside a real mpv."""

from harness import Browser, Case, User, fetch, join, same_frame, section, until
from selenium.webdriver import Keys

CAPTION = (
    "Array.from(video.textTracks).flatMap((track) => Array.from(track.cues || [], (cue) => cue.text))[0]"
)
SUBRIP = "1\n00:00:00,000 --> 00:00:50,000\n{}\n"


class FilmTests(Case):
    def share(self, *words):
        host = User(self.world, "ada").watch(*words, "--share", "--web", "--guest-port", "0")
        return host, Browser(self.world, host.event("guestURL")["guestURL"], "Bo")

    def test_a_guest_plays_pauses_and_seeks_by_keyboard(self):
        (self.world.folder / "film.srt").write_text(SUBRIP.format("Déjà vu"), "cp1252")
        host, guest = self.share(self.world.film("film.mp4"))
        self.assertEqual(guest.wait(CAPTION), "Déjà vu")
        guest.tab_to("play").send_keys(Keys.SPACE)
        guest.wait("video.currentTime > 1 && !video.muted")
        guest.press(Keys.SPACE)
        until(lambda: host.player.ask("get_property", "pause"), "mpv to pause")
        self.assertGreater(same_frame(host.player, guest), 15)

        host.say("seek 20")
        host.player.shows(600)
        guest.sees("time", "0:20")
        guest.tab_to("seek").send_keys(Keys.RIGHT)
        host.player.shows(750)
        self.assertEqual(same_frame(host.player, guest), 750)
        guest.driver.refresh()
        self.assertEqual(same_frame(host.player, guest), 750)

    def test_a_sleeping_tab_catches_up_and_moves_nobody(self):
        host, guest = self.share(self.world.film("film.mp4", seconds=120))
        host.say("play")
        guest.wait("video.currentTime > 1")
        with guest.suspended():
            host.say("seek 40")
            until(lambda: (host.player.ask("get_property", "time-pos") or 0) > 47, "mpv to play on")
        guest.wait("video.currentTime > 47 && !video.paused")
        self.assertGreater(host.player.ask("get_property", "time-pos"), 47)
        self.assertFalse(host.player.ask("get_property", "pause"))

    def test_the_lead_keeps_control(self):
        host, guest = self.share(self.world.film("film.mp4"), "--lead")
        guest.sees("film-status", "The host controls playback")
        for command in [{"play": {}}, {"seek": {"seconds": 9}}] * 10:
            self.assertEqual(fetch(guest.driver.current_url + "playback", {"command": command})[0], 403)
        host.say("play")
        guest.wait("video.currentTime > 1")

    def test_the_lead_passes_to_a_viewer_and_not_to_the_browsers(self):
        ada, film = User(self.world, "ada").up(), self.world.film("film.mp4", seconds=20)
        page, first = ada.web().links["url"], ada.watch(film, "--lead")
        section(page, "film")
        second = User(self.world, "bob").join(ada).watch(film)
        second.player.shows(0)
        until(lambda: "ada-web, bob" in ada.run("status").split("session films")[1].split("\n")[0], "bob")
        first.stop()
        until(lambda: second.say("play") or not second.player.ask("get_property", "pause"), "bob to lead")

    def test_containers_and_codecs(self):
        captions = self.world.folder / "captions.txt"
        captions.write_text(SUBRIP.format("Embedded"))
        matroska = self.world.film(
            "a.mkv", rate="24000/1001", seconds=20, inputs=["-f", "srt", "-i", captions]
        )
        transport = self.world.film("b.ts", seconds=20)
        silent = self.world.film("c.mkv", "-c:a", "ac3", seconds=20)
        host, guest = self.share(
            matroska, transport, silent, self.world.film("d.mkv", "-c:v", "ffv1", seconds=5)
        )
        guest.element("#subtitles [value^=track]").click()
        self.assertEqual(guest.wait(CAPTION), "Embedded")
        for title, part in [("a.mkv", "original"), ("b.ts", "remuxed"), ("c.mkv", "original")]:
            guest.sees("film-title", title)
            guest.wait(f"video.readyState >= 2 && video.src.endsWith('{part}')")
            host.say("pause")
            host.say("seek 10.02")
            guest.sees("time", "0:10")
            until(lambda: host.player.frame() > 200, "mpv to seek")
            self.assertIn(same_frame(host.player, guest), range(235, 305), title)
            self.assertEqual("ac3" in guest.text("film-status"), title == "c.mkv")
            host.say("next")
        guest.sees("film-status", "does not support the ffv1 codec")

    def test_a_film_in_the_room_of_a_running_node(self):
        ada = User(self.world, "ada").up()
        links = ada.web().links
        guest = Browser(self.world, links["guestURL"], "Bo")
        guest.sees("film-status", "Nothing is playing")
        bob, film = User(self.world, "bob").join(ada), self.world.film("film.mp4", seconds=20)
        unshared = bob.watch(film)
        guest.sees("film-status", "not shared")
        unshared.stop()
        guest.sees("film-status", "Nothing is playing")
        host = bob.watch(film, "--share", "--web", "--guest-port", "0")
        second = host.event("guestURL")["guestURL"]
        host.say("seek 5")
        host.player.shows(150)
        self.assertEqual(same_frame(host.player, guest, Browser(self.world, second, "Cy")), 150)
        self.assertEqual(section(links["url"], "film")["title"], "film.mp4")
        guest.sees("people", "Cy")
        ada.run("ping", "bob", "--count", "1")
        host.say("revoke")
        third = join(host.event("guestURL")["guestURL"], "Di")
        self.assertEqual(fetch(second)[0], 403)
        bob.run("leave")
        self.assertEqual(host.process.wait(40), 0)
        self.assertRaises(OSError, fetch, third)
