"""Films in Chromium, beside a real mpv."""

import json

from harness import Browser, Case, User, fetch, join, same_frame, section, until
from selenium.webdriver import Keys

CAPTION = (
    "Array.from(video.textTracks).flatMap((track) => Array.from(track.cues || []))[0]"
    "?.getCueAsHTML().textContent"
)
# The frequency of the loudest tone that the page plays.
PITCH = """(() => {
    if (!window.meter) {
      window.meter = new AudioContext().createAnalyser();
      meter.context.createMediaElementSource(video).connect(meter);
    }
    const levels = new Float32Array(meter.frequencyBinCount);
    meter.getFloatFrequencyData(levels);
    return levels.indexOf(Math.max(...levels)) * meter.context.sampleRate / meter.fftSize;
})()"""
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
        host.event("text", "Bo (guest of ada) paused".__eq__)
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
        until(lambda: "session films  ada, bob" in ada.run("status"), lambda: ada.run("status"))
        self.assertEqual(section(page, "room")["people"].count("ada"), 1)
        mesh = section(page, "mesh", lambda value: len(value["people"]) > 1)
        self.assertEqual(len(mesh["people"]), 2)
        first.stop()
        until(lambda: second.say("play") or not second.player.ask("get_property", "pause"), "bob to lead")

    def test_containers_and_codecs(self):
        films = {
            "a.mkv": ["-r", "24000/1001"],
            "b.ts": [],
            "c.mkv": ["-c:a", "dca", "-strict", "-2"],
            "d.mp4": ["-c:v", "mpeg4", "-q:v", "2", "-c:a", "ac3"],
            "e.mkv": ["-c:v", "libx265", "-x265-params", "log-level=none", "-c:a", "truehd", "-strict", "-2"],
        }
        paths = [self.world.film(name, *words, seconds=20) for name, words in films.items()]
        host, guest = self.share(*paths)
        for title in films:
            guest.sees("film-title", title)
            guest.wait(f"video.readyState >= 2 && video.src.startsWith('blob') == {int(title != 'a.mkv')}")
            host.say("seek 11.02")
            guest.sees("time", "0:11")
            until(lambda: host.player.frame() > 300, "mpv to seek")
            self.assertIn(same_frame(host.player, guest), range(328, 335), title)
            self.assertEqual(guest.text("film-status"), "")
            guest.element("#next" if title != "e.mkv" else "#previous").click()
        guest.sees("film-title", "d.mp4")

    def test_sound_and_subtitles_follow_the_flags_and_the_choice(self):
        lines = self.world.folder / "lines.txt"
        lines.write_text("1\n00:02:00,000 --> 00:02:30,000\n<font color=red>{\\an8}Halt,</font> 1 < 2\n")
        tone, captions = ["-f", "lavfi", "-i", "sine=1760"], ["-f", "srt", "-i", lines]
        options = "-map 0 -map 1 -map 2 -map 3 -c:a ac3 -disposition:a:0 0 -disposition:a:1 default"
        film = self.world.film(
            "a.mkv", *options.split(), "-disposition:s:0", "forced", seconds=180, inputs=tone + captions
        )
        host, guest = self.share(film)
        host.say("play")
        guest.wait(f"Math.abs({PITCH} - 1760) < 60")
        host.say("seek 121")
        self.assertEqual(guest.wait(CAPTION), "Halt, 1 < 2")
        guest.wait("video.currentTime > 122 && !video.paused")
        guest.element("#audio [value='1']").click()
        guest.wait(f"Math.abs({PITCH} - 440) < 60")
        host.say("seek 20")
        guest.wait("video.currentTime > 21 && video.currentTime < 100 && !video.paused")

    def test_the_character_set_of_a_subtitle_file_is_detected(self):
        text = "Добрый вечер, друзья. Сегодня мы смотрим старый фильм о море, и никто не уйдёт домой."
        for charset in ["cp1251", "koi8-r", "utf-16"]:
            path = self.world.folder / f"film.{charset}.srt"
            path.write_text(SUBRIP.format(f"{text} {charset}"), charset)
        guest = self.share(self.world.film("film.mp4", seconds=5))[1]
        for charset in ["koi8-r", "utf-16", "cp1251"]:
            guest.wait("document.querySelectorAll('#subtitles option').length == 4")
            guest.driver.find_element("xpath", f"//option[contains(., '{charset}')]").click()
            guest.wait(f"{CAPTION} == '{text} {charset}'")

    def test_subtitle_files_show_what_mpv_shows(self):
        events = "[Script Info]\nScriptType: v4.00+\n[Events]\nDialogue: 0,0:00:02.00,0:00:04.00,,,0,0,0,,"
        files = {
            "film.a.srt": ("[20][40]R&D,|at last\n[50][60]b\n[70][80]c\n", "R&D,\nat last"),
            "film.b.ass": (events + "{\\p1}m 0 0 l 9 0{\\p0}Come\\Nin.{too formal?}\n", "Come\nin."),
            "film.c.sub": ("{20}{40}One\n{50}{60}b\n{70}{80}c\n", "One"),
            "film.e.srt": ("A title\n\n00:00:02,000 --> 00:00:04,000\nNo counter\n", "No counter"),
            "film.d.vtt": ("WEBVTT\n\nNOTE no\n\n00:02.000 --> 00:04.000\n<v Al>{a} &lt;b\n", "{a} <b"),
        }
        for name, (text, _) in files.items():
            (self.world.folder / name).write_text(text)
        guest = self.share(self.world.film("film.mp4", seconds=9, rate="10"))[1]
        guest.wait("document.querySelectorAll('#subtitles option').length == 6")
        for name, (_, shown) in files.items():
            guest.driver.find_element("xpath", f"//option[contains(., '{name}')]").click()
            guest.wait(f"{CAPTION} == {shown!r}")
            self.assertEqual(guest.evaluate("video.textTracks[0].cues[0].startTime"), 2, name)

    def test_a_converted_film_plays_through_the_gaps_of_either_track(self):
        picture, sound = "trim=end=80,select='not(between(t,3,29.99))'", "aselect='not(between(t,45,70))'"
        options = ["-vf", picture, "-af", sound, "-fps_mode", "vfr"]
        film = self.world.film("a.mkv", *options, "-force_key_frames", "30", "-c:a", "ac3", seconds=150)
        host, guest = self.share(film)
        guest.wait("video.readyState == 4")
        host.say("play")
        playing = "!video.paused && !video.seeking && video.readyState > 2"
        sounding = f"Math.abs({PITCH} - 440) < 60"
        for seek, start, end, sign in [
            (None, 5, 25, sounding),
            (28, 31, 44, f"video.videoWidth && {sounding}"),
            (50, 51, 68, "video.videoWidth"),
            (100, 101, 140, sounding),
        ]:
            if seek:
                host.say(f"seek {seek}")
            guest.wait(f"{playing} && video.currentTime > {start} && video.currentTime < {end} && {sign}")

    def test_the_sound_plays_when_the_only_frame_is_stored_at_the_end(self):
        # The encoder holds the frame back until the input ends, so every seek lands near the end.
        film = self.world.film("a.mkv", "-vf", "trim=end_frame=1", "-c:a", "ac3", seconds=150)
        host, guest = self.share(film)
        guest.wait("video.readyState > 0")
        host.say("play")
        playing = f"!video.paused && !video.seeking && video.readyState > 2 && Math.abs({PITCH} - 440) < 60"
        guest.wait(f"{playing} && video.currentTime > 5 && video.currentTime < 60")
        host.say("seek 80")
        guest.wait(f"{playing} && video.currentTime > 81 && video.currentTime < 135")

    def test_a_busy_host_says_so_and_catches_up(self):
        tools = self.world.folder / "busy"
        tools.mkdir()
        (tools / "ffmpeg").write_text('#!/bin/sh\nsleep 7\nexec /usr/bin/ffmpeg "$@"\n')
        (tools / "ffmpeg").chmod(0o700)
        ada = User(self.world, "ada")
        ada.environment["PATH"] = f"{tools}:/usr/bin:/bin"
        host = ada.watch(self.world.film("a.mkv", "-c:a", "ac3"), "--share", "--web", "--guest-port", "0")
        url = host.event("guestURL")["guestURL"]
        host.say("play")
        guest = Browser(self.world, url, "Bo")
        guest.sees("film-status", "too busy")
        guest.wait(f"Math.abs({PITCH} - 440) < 60 && !video.paused && video.readyState > 2")
        until(lambda: not guest.text("film-status"), "the notice to go")

    def test_a_host_that_is_too_slow_says_so_and_plays_the_sound(self):
        tools = self.world.folder / "slow"
        tools.mkdir()
        (tools / "ffmpeg").write_text(
            '#!/bin/sh\ncase "$*" in *libx264*) exec sleep 100;; esac\nexec /usr/bin/ffmpeg "$@"\n'
        )
        (tools / "ffmpeg").chmod(0o700)
        ada = User(self.world, "ada")
        ada.environment["PATH"] = f"{tools}:/usr/bin:/bin"
        host = ada.watch(self.world.film("a.mkv", "-c:v", "ffv1"), "--share", "--web", "--guest-port", "0")
        guest = Browser(self.world, host.event("guestURL")["guestURL"], "Bo")
        guest.sees("film-status", "Sound only: the host is too slow")
        host.say("play")
        guest.wait(f"Math.abs({PITCH} - 440) < 60")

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
        self.assertNotIn("Cy", guest.text("people"))
        ada.run("ping", "bob", "--count", "1")
        host.say("revoke")
        third = join(host.event("guestURL")["guestURL"], "Di")
        self.assertEqual(fetch(second)[0], 403)
        bob.run("leave")
        self.assertEqual(host.process.wait(40), 0)
        self.assertRaises(OSError, fetch, third)

    def test_a_guest_of_a_film_sees_nothing_of_the_room(self):
        ada = User(self.world, "ada").up("--room", "office")
        colleague = User(self.world, "bernadette").join(ada)
        (colleague.home / "payroll.csv").write_text("salaries")
        colleague.run("send", "--no-wait", "payroll.csv")
        ada.run("values", "set", "password", "swordfish")
        payroll, = until(lambda: json.loads(ada.run("files", "--json"))["files"], "the offer")
        page = colleague.web().links["url"]
        host = ada.watch(self.world.film("film.mp4"), "--share", "--web", "--guest-port", "0")
        section(page, "film")
        link = host.event("guestURL")["guestURL"]
        guest = Browser(self.world, link, "Dana")
        colleague.run("chat", "merger")
        host.say("chat welcome")
        guest.sees("chat", "welcome")
        photo = self.world.folder / "photo.jpg"
        photo.write_text("smile")
        guest.element("#upload").send_keys(str(photo))
        guest.sees("files", "photo.jpg")
        guest.sees("people", "Dana")
        page = guest.evaluate("document.body.textContent")
        for secret in "payroll", "swordfish", "merger", "bernadette", "office":
            self.assertNotIn(secret, page)
        self.assertEqual(fetch(join(link, "Eve") + "files/" + payroll["id"])[0], 404)
        self.assertNotIn("photo", colleague.run("files"))
