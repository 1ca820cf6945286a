"""Checks a screen of the console light, dark and 390 px wide: axe finds nothing, and nothing is too wide.

To look at the screens: ``CONSOLE_PICTURES=build/screens pytest tests/features/browser -m system -k screen``.
"""

import os
from pathlib import Path
from typing import NamedTuple

from tests.support.repository import ROOT

AXE = ROOT / ".tools/axe/node_modules/axe-core/axe.min.js"
PICTURES = Path(folder).resolve() if (folder := os.environ.get("CONSOLE_PICTURES")) else None
LOOKS = {"light": (1366, False), "dark": (1366, True), "narrow": (390, False)}
SIGN_IN = """
await fetch("/sign-out", {method: "POST", redirect: "manual"});
const [access_key, secret_key] = arguments;
const body = new URLSearchParams({access_key, secret_key});
if (access_key) await fetch("/sign-in", {method: "POST", body, redirect: "manual"});
"""
FAULTS = """
const rules = arguments[0] ? {runOnly: ["color-contrast", "link-in-text-block"]} : {};
const {violations} = await axe.run({resultTypes: ["violations"], ...rules});
const faults = violations.map(({id, nodes}) => `${id}: ${nodes.map((node) => node.html).join(" ")}`);
const {scrollWidth} = document.documentElement;
return scrollWidth > arguments[1] ? [...faults, `the page is ${scrollWidth} px wide`] : faults;
"""
"""Arguments: whether only colours are checked, and the width of the screen."""
HEIGHT = "return Math.max(...[...document.querySelectorAll('html, .panel')].map((each) => each.scrollHeight))"
HELPERS = """
const $ = (selector) => document.querySelector(selector);
const unfold = () => {
  for (const each of document.querySelectorAll(":is(main, .panel) details:not(.pop)")) each.open = true;
};
const choose = (...names) => {
  const files = new DataTransfer();
  for (const name of names) files.items.add(new File(["content"], name));
  $(".upload input").files = files.files;
};
const upload = (...names) => { choose(...names); $(".upload input").dispatchEvent(new Event("change")); };
"""


class Screen(NamedTuple):
    path: str
    shown: str
    """A selector of an element that proves that this screen is shown."""
    action: str = ""
    """A script that leads from the page at ``path`` to the screen. It can use HELPERS."""
    person: str = "administrator"


def open_screen(browser, console, account, screen, **values):
    """Sign in, and wait until the screen is shown. ``values``: for the fields in its path."""
    browser.look()
    if not browser.url.startswith(f"{console}/"):
        browser.go(f"{console}/sign-in")
    browser.run(SIGN_IN, account.access_key, account.secret_key)
    browser.go(console + screen.path.format(**values))
    browser.run(HELPERS + f"setTimeout(() => {{ {screen.action} }})")
    browser.wait(
        "return document.readyState === 'complete' && !!document.querySelector(arguments[0])", screen.shown
    )


def faults_of_screen(browser, name):
    browser.run(AXE.read_text())
    faults = []
    for look, (width, dark) in LOOKS.items():
        browser.look(width=width, dark=dark)
        browser.run("await new Promise(requestAnimationFrame)")  # scripts have seen the new width
        faults += [f"{look}: {fault}" for fault in browser.run(FAULTS, dark, width)]
        if PICTURES:
            Path(PICTURES).mkdir(parents=True, exist_ok=True)
            height = browser.run(HEIGHT)
            browser.picture(Path(PICTURES, f"{name}, {look}.png"), width, height, dark=dark)
    browser.look()
    return faults
