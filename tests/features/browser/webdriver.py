"""A browser, driven as the WebDriver standard says: https://www.w3.org/TR/webdriver2/ .

The little that these tests need of it: go to a page, run a script in it, choose a file in a form.
"""

from __future__ import annotations

import base64
import http.client
import json
import re
import subprocess
from pathlib import Path
from typing import Any

from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE, wait_for

PROGRAMS = ROOT / ".tools" / "system" / "bin"
"""Where ``make system-tools`` puts the browser and its driver."""
UNUSED_FEATURES = (
    *(
        "InitialWebUI",
        "WebUIReloadButton",
        "WebUIOmniboxPopup",
        "WebUIOmniboxAimPopup",
        "WebUIOmniboxFullPopup",
    ),
    *("AutofillServerCommunication", "MediaRouter", "OptimizationHints", "Translate"),
    *("PaintHolding", "RenderDocument", "SpareRendererForSitePerProcess"),
)
"""Parts of the browser that take processor time and that pages cannot notice. Unknown names are ignored."""
FLAGS = [
    "--headless=new",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-quic",
    "--no-first-run",
    "--no-default-browser-check",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-proxy-server",
    "--host-resolver-rules=MAP *.test 127.0.0.1",
    "--kiosk",  # tabs and toolbars would be painted again for each page
    f"--disable-features={','.join(UNUSED_FEATURES)}",
]
"""Alone with the pages of the test: nothing of the machine is used, nobody else is asked."""
KEYS = {
    "ArrowLeft": "\ue012",
    "ArrowUp": "\ue013",
    "ArrowRight": "\ue014",
    "ArrowDown": "\ue015",
    "Escape": "\ue00c",
}
"""Codes of https://www.w3.org/TR/webdriver2/#keyboard-actions"""
_STARTED = re.compile(r"was started successfully on port (\d+)")
_ELEMENT = "element-6066-11e4-a52e-4f735466cecf"


class Failed(Exception):
    """What the driver, or the script, answered instead of a value."""


class Browser:
    """A Chromium with a new profile in ``folder``."""

    def __init__(self, folder: Path) -> None:
        driver = PROGRAMS / "chromedriver"
        assert driver.exists(), f"{driver} is missing: make system-tools"
        self._log = folder / "chromedriver.log"
        with self._log.open("wb") as log:
            self._driver = subprocess.Popen([str(driver), "--port=0"], stdout=log, stderr=log)
        try:
            self._port = self._announced()
            profile = folder / "profile"
            options = {"binary": str(PROGRAMS / "chromium"), "args": [*FLAGS, f"--user-data-dir={profile}"]}
            wanted = {"browserName": "chrome", "goog:chromeOptions": options}
            made = self._ask("POST", "/session", {"capabilities": {"alwaysMatch": wanted}})
            self._session = f"/session/{made['sessionId']}"
            milliseconds = int(PATIENCE * 1000)
            self._post("/timeouts", {"script": milliseconds, "pageLoad": milliseconds})
        except BaseException:
            self._driver.kill()
            self._driver.wait()
            raise

    def _announced(self) -> int:
        def announcement() -> re.Match[str] | None:
            output = self._log.read_text(errors="replace")
            assert self._driver.poll() is None, output
            return _STARTED.search(output)

        match = wait_for(announcement, "the port of the driver")
        assert match is not None
        return int(match[1])

    def _ask(self, method: str, path: str, body: object = None) -> Any:
        connection = http.client.HTTPConnection("127.0.0.1", self._port, timeout=PATIENCE + 10)
        try:
            data = None if body is None else json.dumps(body)
            connection.request(method, path, data, {"Content-Type": "application/json"})
            reply = connection.getresponse()
            value = json.loads(reply.read())["value"]
        finally:
            connection.close()
        if reply.status != 200:
            raise Failed(f"{value['error']}: {value['message']}")
        return value

    def _post(self, path: str, body: object) -> Any:
        return self._ask("POST", self._session + path, body)

    def go(self, url: str) -> None:
        """Load a page."""
        self._post("/url", {"url": url})

    def reload(self) -> None:
        """Load the page again, as the browser's button does."""
        self._post("/refresh", {})

    @property
    def url(self) -> str:
        """The URL of the page that is shown."""
        return str(self._ask("GET", self._session + "/url"))

    def cookies(self) -> dict[str, str]:
        """The cookies of the page that is shown, also those that its scripts cannot read."""
        return {cookie["name"]: cookie["value"] for cookie in self._ask("GET", f"{self._session}/cookie")}

    def forget_cookie(self, name: str) -> None:
        """Delete the cookie for all ports of 127.0.0.1."""
        self._devtools("Network.deleteCookies", name=name, domain="127.0.0.1")

    def run(self, script: str, *arguments: object) -> Any:
        """What the body of an asynchronous function returns, called with ``arguments`` in the page."""
        whole = f"return (async function() {{ {script} }}).apply(null, arguments)"
        return self._post("/execute/sync", {"script": whole, "args": arguments})

    def choose_file(self, selector: str, *paths: Path) -> None:
        """Choose files in an ``<input type=file>``."""
        found = self._post("/element", {"using": "css selector", "value": selector})
        self._post(f"/element/{found[_ELEMENT]}/value", {"text": "\n".join(map(str, paths))})

    def drop(self, path: Path, x: int, y: int) -> None:
        """Drop a file or a folder at a place of the window, as from a file manager."""
        data = {"items": [], "files": [str(path)], "dragOperationsMask": 1}
        for event in ("dragEnter", "dragOver", "drop"):
            parameters = {"type": event, "x": x, "y": y, "data": data}
            self._devtools("Input.dispatchDragEvent", **parameters)

    def drag(self, source: str, target: str) -> None:
        """Drag an element onto another one with the mouse."""
        start, end = (
            self._post("/element", {"using": "css selector", "value": each}) for each in (source, target)
        )
        steps = [
            {"type": "pointerMove", "origin": start, "x": 0, "y": 0},
            {"type": "pointerDown", "button": 0},
            {"type": "pointerMove", "origin": "pointer", "x": 10, "y": 0},
            *({"type": "pointerMove", "origin": end, "x": x, "y": 0} for x in (0, 1, 2)),
            {"type": "pointerUp", "button": 0},
        ]
        self._post("/actions", {"actions": [{"type": "pointer", "id": "mouse", "actions": steps}]})

    def wait(self, script: str, *arguments: object, timeout: float = PATIENCE) -> Any:
        """Repeat a script until it returns something else than ``null``, ``false`` or ``""``."""

        def result() -> Any:
            try:
                return self.run(script, *arguments)
            except Failed as failure:
                if "unloaded" not in str(failure):  # the browser is leaving the page
                    raise
                return None

        return wait_for(result, lambda: self.run("return document.body.innerText"), timeout)

    def press(self, key: str) -> None:
        """Press and release a key of ``KEYS``."""
        strokes = [{"type": kind, "value": KEYS[key]} for kind in ("keyDown", "keyUp")]
        self._post("/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": strokes}]})

    def picture(self, path: Path, width: int = 1280, height: int = 800, *, dark: bool = False) -> None:
        """Write a PNG of the page, as a window of this size shows it."""
        self.look(width=width, height=height, dark=dark)
        path.write_bytes(base64.b64decode(self._ask("GET", f"{self._session}/screenshot")))

    def frames(self) -> list[str]:
        """The URLs of frames that have a process of their own, such as the viewer of a PDF."""
        found = self._devtools("Target.getTargets")
        return [target["url"] for target in found["targetInfos"] if target["type"] == "iframe"]

    def click_until(self, selector: str, url: str, but: str = "") -> None:
        """Click, and wait for a page whose URL begins so, but not with ``but``."""
        found = self._post("/element", {"using": "css selector", "value": selector})
        self._post(f"/element/{found[_ELEMENT]}/click", {})
        wait_for(
            lambda: self.url.startswith(url) and (not but or not self.url.startswith(but)),
            lambda: f"{self.url} is shown, not {url}",
        )

    def look(self, *, width: int = 1280, height: int = 800, dark: bool = False) -> None:
        """Show pages from now on as on a screen of this width, light or dark."""
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600}
        scheme = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self._devtools("Emulation.setDeviceMetricsOverride", **size)
        self._devtools("Emulation.setEmulatedMedia", features=[scheme])

    def _devtools(self, command: str, **parameters: object) -> Any:
        """See https://chromedevtools.github.io/devtools-protocol/"""
        return self._post("/goog/cdp/execute", {"cmd": command, "params": parameters})

    def close(self) -> None:
        """End the browser, then its driver."""
        try:
            self._ask("DELETE", self._session)
        finally:
            self._driver.terminate()
            self._driver.wait(PATIENCE)
