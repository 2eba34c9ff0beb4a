"""Real nodes, players and browsers on loopback. HUDDLE_PROGRAM names the executable under test."""

import contextlib
import http.client
import json
import os
import queue
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.parse
from pathlib import Path

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

HUDDLE = os.environ["HUDDLE_PROGRAM"]
# The picture is the frame's number as twelve black or white bars.
BARS = "geq=lum='255*mod(floor(N/pow(2,floor(X/8))),2)':cb=128:cr=128,scale=192:108:flags=neighbor"


def until(condition, what, seconds=40):
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {what() if callable(what) else what}"
        time.sleep(0.05)
    return value


def bars_to_number(levels):
    return sum(1 << bit for bit, level in enumerate(levels) if level > 127)


def fetch(url, body=None, headers=None, method=None):
    """Returns the status, headers and body. A dict is sent as JSON."""
    response = begin(url, body, headers, method)
    with contextlib.closing(response):
        return response.status, response.headers, response.read()


def begin(url, body=None, headers=None, method=None):
    parts = urllib.parse.urlsplit(url)
    if parts.scheme == "https":
        connection = http.client.HTTPSConnection(
            parts.netloc, timeout=60, context=ssl._create_unverified_context()
        )
    else:
        connection = http.client.HTTPConnection(parts.netloc, timeout=60)
    body = json.dumps(body).encode() if isinstance(body, dict) else body
    connection.request(method or ("GET" if body is None else "POST"), parts.path, body, headers or {})
    response = connection.getresponse()
    connection.sock and connection.sock.close()
    return response


def section(url, name, condition=bool):
    """Waits for a section of the event stream that meets a condition."""
    with contextlib.closing(begin(url + "events")) as events:
        deadline = time.monotonic() + 40
        for line in events:
            assert time.monotonic() < deadline, f"timed out waiting for the section {name}"
            value = json.loads(line[6:] or "{}").get(name)
            if value is not None and condition(value):
                return value
    raise AssertionError("the event stream ended")


def join(link, name):
    status, _, body = fetch(link + "join", {"name": name})
    assert status == 200, body
    return urllib.parse.urljoin(link, f"/{json.loads(body)['token']}/")


class World(contextlib.ExitStack):
    """A temporary folder, and everything that was started in it."""

    def __enter__(self):
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="huddle-web-")))
        return self

    def film(self, name, *options, seconds=60, rate="30", inputs=()):
        path = self.folder / name
        subprocess.run(
            [
                "ffmpeg",
                "-v",
                "error",
                "-nostdin",
                "-f",
                "lavfi",
                "-i",
                f"nullsrc=size=96x2:rate={rate},{BARS}",
                "-f",
                "lavfi",
                "-i",
                "sine=sample_rate=48000",
                *inputs,
                "-t",
                str(seconds),
                "-pix_fmt",
                "yuv420p",
                "-g",
                "60",
                "-c:v",
                "libx264",
                "-preset",
                "veryfast",
                "-c:a",
                "aac",
                *options,
                path,
            ],
            check=True,
        )
        return str(path)


class Case(unittest.TestCase):
    def setUp(self):
        self.world = World().__enter__()
        self.addCleanup(self.world.close)


class User:
    def __init__(self, world, name):
        self.world, self.name, self.home = world, name, world.folder / name
        (self.home / "run").mkdir(parents=True)
        self.environment = {
            "HOME": str(self.home),
            "XDG_RUNTIME_DIR": str(self.home / "run"),
            "PATH": "/usr/bin:/bin",
        }
        world.callback(self.attempt, "down")

    def attempt(self, *words):
        return subprocess.run(
            [HUDDLE, *words], env=self.environment, capture_output=True, text=True, timeout=90, cwd=self.home
        )

    def run(self, *words):
        result = self.attempt(*words)
        assert result.returncode == 0, (words, result.stdout, result.stderr)
        return result.stdout.strip()

    def up(self, *words):
        self.run("up", "--detach", "--loopback", "--name", self.name, *words)
        return self

    def join(self, host, *words):
        self.up("--no-room", *words).run("join", host.run("invite", "--link"))
        return self

    def start(self, *words):
        return Command(self, *words, "--json")

    def web(self, *words):
        command = self.start("web", "--lan", "--interface", "lo", "--guest-port", "0", *words)
        command.links = command.event("url")
        return command

    def watch(self, *words):
        path = tempfile.mkdtemp(dir=self.home) + "/player"
        command = self.start(
            "watch", "--headless", "--loopback", "--name", self.name, "--player-socket", path, *words
        )
        command.player = Player(path)
        return command


class Command:
    """A running `huddle` command that prints JSON lines."""

    def __init__(self, user, *words):
        self.process = subprocess.Popen(
            [HUDDLE, *words], env=user.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        user.world.callback(self.stop)
        self.lines = queue.Queue()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        with self.process.stdout as lines:
            for line in lines:
                self.lines.put(json.loads(line))

    def event(self, key, condition=bool):
        """Skips to the next line in which `key` has a value that meets a condition."""
        deadline = time.monotonic() + 40
        while True:
            assert time.monotonic() < deadline, f"timed out waiting for a line with '{key}'"
            line = self.lines.get(timeout=40)
            if key in line and condition(line[key]):
                return line

    def say(self, line):
        print(line, file=self.process.stdin, flush=True)

    def stop(self):
        self.process.terminate()
        self.process.wait(30)
        self.process.stdin.close()


class Player:
    """mpv, seen through its own socket."""

    def __init__(self, path):
        self.path = path

    @contextlib.contextmanager
    def replies(self, *command):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(self.path)
            connection.sendall(json.dumps({"command": command}).encode() + b"\n")
            with connection.makefile() as lines:
                yield map(json.loads, lines)

    def reply(self, *command):
        with self.replies(*command) as replies:
            return next(reply for reply in replies if "error" in reply)

    def ask(self, *command):
        return self.reply(*command).get("data")

    def shows(self, number):
        until(lambda: self.is_listening() and self.frame() == number, f"frame {number} in mpv")

    def is_listening(self):
        with socket.socket(socket.AF_UNIX) as connection:
            return connection.connect_ex(self.path) == 0

    def frame(self):
        picture = self.path + ".png"
        until(lambda: self.reply("screenshot-to-file", picture, "video")["error"] == "success", "a picture")
        return bars_to_number(
            subprocess.check_output(
                [
                    "ffmpeg",
                    "-v",
                    "error",
                    "-i",
                    picture,
                    "-vf",
                    "scale=12:1:flags=neighbor,format=gray",
                    "-f",
                    "rawvideo",
                    "-",
                ]
            )
        )


class Browser:
    def __init__(self, world, url, name=None):
        self.downloads = Path(tempfile.mkdtemp(dir=world.folder))
        options = webdriver.ChromeOptions()
        for flag in [
            "headless=new",
            "no-sandbox",
            "disable-gpu",
            "disable-dev-shm-usage",
            "window-size=1280,900",
            "host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
            "no-proxy-server",
        ]:
            options.add_argument("--" + flag)
        options.accept_insecure_certs = True
        options.add_experimental_option("prefs", {"download.default_directory": str(self.downloads)})
        # setsid gives the driver and the browser a process group of their own.
        launcher = self.downloads / "driver"
        launcher.write_text('#!/bin/sh\nexec setsid chromedriver "$@"\n')
        launcher.chmod(0o700)
        self.driver = webdriver.Chrome(service=Service(str(launcher)), options=options)
        world.callback(self.driver.quit)
        self.driver.get(url)
        if name:
            self.sees("join", "Your name")
            self.press(name + "\n")
            self.sees("people", name)

    def element(self, selector):
        return until(lambda: self.driver.find_elements("css selector", selector), selector)[0]

    def press(self, keys):
        self.driver.switch_to.active_element.send_keys(keys)

    def text(self, name):
        return self.driver.find_element("id", name).text

    def sees(self, name, text):
        until(lambda: text in self.text(name), lambda: f"{text!r} in #{name}; {self.describe()}")

    def evaluate(self, expression):
        return self.driver.execute_script(
            f"const video = document.querySelector('video'); return {expression}"
        )

    def wait(self, expression):
        return until(lambda: self.evaluate(expression), lambda: f"{expression}; {self.describe()}")

    def describe(self):
        return f"the page has {self.element('body').text!r}"

    def tab_to(self, name):
        for _ in range(30):
            if self.evaluate("document.activeElement.id") == name:
                return self.driver.switch_to.active_element
            webdriver.ActionChains(self.driver).send_keys(webdriver.Keys.TAB).perform()
        raise AssertionError(f"Tab does not reach #{name}")

    def download(self, name):
        until((self.downloads / name).exists, f"the download of {name}")
        return (self.downloads / name).read_bytes()

    def scan(self, selector):
        picture = str(self.downloads / "code.png")
        self.driver.execute_script("arguments[0].scrollIntoView()", self.element(selector))
        self.driver.save_screenshot(picture)
        return subprocess.check_output(["zbarimg", "-q", "--raw", "--nodbus", picture], text=True).strip()

    @contextlib.contextmanager
    def suspended(self):
        """Stops all of the browser's processes, as a phone does when it is locked."""
        os.killpg(self.driver.service.process.pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.killpg(self.driver.service.process.pid, signal.SIGCONT)

    def frame(self):
        return bars_to_number(self.driver.execute_script("""
            const context = document.createElement("canvas").getContext("2d");
            context.drawImage(document.querySelector("video"), 0, 0, 192, 108);
            const level = (_, bit) => context.getImageData(bit * 16 + 8, 50, 1, 1).data[0];
            return Array.from({length: 12}, level);"""))

    def screenshot(self, path, width, scheme):
        self.driver.execute_cdp_cmd(
            "Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
        )
        metrics = {"width": width, "height": 600, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
        metrics["height"] = self.evaluate("document.documentElement.scrollHeight")
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
        self.driver.save_screenshot(str(path))


def same_frame(*viewers):
    """Waits until paused viewers show one frame, and returns its number."""

    def frames():
        return [viewer.frame() for viewer in viewers]

    return until(lambda: len(set(now := frames())) == 1 and now, lambda: f"one frame, not {frames()}", 15)[0]
