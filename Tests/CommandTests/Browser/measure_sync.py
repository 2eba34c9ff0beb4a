"""Measures the skew between two Chromium instances and one mpv that play the same film.

Each player's frames are stamped with the machine's wall clock: mpv's as it reports them, and a
browser's with the display time that its compositor gives. The page's clock estimate plays no part.
A sample is the spread of the three medians of position minus time over one second.
"""

import collections
import random
import statistics
import sys
import time

from harness import Browser, User, World, same_frame

RECORD = """
    const video = document.querySelector("video");
    window.shown = [];
    const note = (_, frame) => {
      const instant = Date.now() + 0.5 - performance.now() + frame.expectedDisplayTime;
      shown.push([instant / 1000, frame.mediaTime]);
      video.requestVideoFrameCallback(note);
    };
    video.requestVideoFrameCallback(note);"""


def offsets(frames, start, seconds):
    by_second = collections.defaultdict(list)
    for instant, position in frames:
        by_second[int((instant - start) // 1)].append(position - instant)
    return [statistics.median(by_second[second]) for second in range(seconds)]


def measure(player, browsers, seconds):
    """Returns, for each second, the browsers' offsets from mpv in milliseconds."""
    start, frames = time.time(), []
    with player.replies("observe_property", 1, "time-pos") as replies:
        while time.time() < start + seconds:
            if (reply := next(replies)).get("name") == "time-pos":
                frames.append((time.time(), reply["data"]))
    columns = [
        offsets(one, start, seconds) for one in [frames] + [b.evaluate("shown.splice(0)") for b in browsers]
    ]
    return [[(offset - row[0]) * 1000 for offset in row] for row in zip(*columns)]


def main(sound, rounds=8, seconds=15):
    with World() as world:
        film = world.film("film.mp4", "-c:a", sound, seconds=130, rate="24000/1001")
        host = User(world, "ada").watch(film, "--share", "--web", "--guest-port", "0")
        link = host.event("guestURL")["guestURL"]
        browsers = [Browser(world, link, name) for name in ["Bo", "Cy"]]
        for browser in browsers:
            browser.wait("video.readyState >= 2")
            browser.driver.execute_script(RECORD)
        rows = []
        for _ in range(rounds):
            host.say(f"seek {random.uniform(0, 100):.3f}")
            host.say("play")
            time.sleep(3)
            rows += measure(host.player, browsers, seconds)
            host.say("pause")
            host.event("phase", lambda phase: phase == "paused")
            print(
                f"paused on frame {same_frame(host.player, *browsers)};",
                "browsers minus mpv:",
                *(f"{row[1]:.0f}/{row[2]:.0f}" for row in rows[-seconds:]),
                flush=True,
            )
    spreads = sorted(max(row) - min(row) for row in rows)
    p95 = spreads[len(spreads) * 95 // 100]
    print(
        f"skew in {len(rows)} s: median {statistics.median(spreads):.1f} ms,",
        f"p95 {p95:.1f} ms, maximum {spreads[-1]:.1f} ms",
    )
    return int(p95 > 20)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], *map(int, sys.argv[2:])))
