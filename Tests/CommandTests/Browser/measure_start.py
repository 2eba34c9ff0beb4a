"""Measures how soon Chromium plays a two-hour film with AC-3 sound, after joining and after seeks."""

import subprocess
import sys
import time

from harness import Browser, User, World


def seconds_until_playing(browser, position):
    start = time.monotonic()
    browser.wait(f"!video.paused && video.readyState >= 3 && Math.abs(video.currentTime - {position}) < 60")
    return time.monotonic() - start


def main():
    with World() as world:
        clip, film = world.folder / "clip.mkv", world.folder / "film.mkv"
        for options in [
            "-f lavfi -i testsrc2=size=640x360:rate=25 -f lavfi -i sine=sample_rate=48000 -t 20 -ac 6"
            f" -c:a ac3 -b:a 448k -c:v libx264 -preset ultrafast -g 125 -b:v 2M {clip}",
            f"-stream_loop 359 -i {clip} -c copy {film}",
        ]:
            subprocess.run(["ffmpeg", "-v", "error", "-nostdin", *options.split()], check=True)
        host = User(world, "ada").watch(str(film), "--share", "--web", "--guest-port", "0")
        browser = Browser(world, host.event("guestURL")["guestURL"])
        host.say("seek 3600")
        host.say("play")
        host.event("phase", "running".__eq__)
        browser.sees("join", "Your name")
        browser.press("Bo\n")
        delays = [seconds_until_playing(browser, 3600)]
        for position in [7003.9, 122.4, 5404.6, 1801.2, 4500.3]:
            time.sleep(2)
            host.say(f"seek {position}")
            delays.append(seconds_until_playing(browser, position))
        print(
            f"{film.stat().st_size / 1e9:.1f} GB: playing {delays[0]:.1f} s after joining, and",
            ", ".join(f"{delay:.1f}" for delay in delays[1:]),
            "s after a seek",
        )
    return int(max(delays) > 5)


if __name__ == "__main__":
    sys.exit(main())
