"""Previews in the panel and in the whole window: the checks of `screen_checks.py`, keys and swipes."""

import pytest

from tests.features.browser.console_picture import landscape
from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST

pytestmark = pytest.mark.system

README = """# Trip to the hills

Notes with **bold** words, `code`, <b>HTML as text</b>, the [places](places.csv) and [the plan](#plan).

![The first morning](IMG_2.png)

## Plan

- [x] Book the train
- [ ] Print the map

| Day | Place | Kilometres |
|---|---|--:|
| Monday | Sintra | 12 |
| Tuesday | Cabo da Roca | 7 |

> Leave before sunrise.

```sh
aws s3 sync ./camera s3://previews/trip/ --exclude "*" --include "*.jpg" --storage-class STANDARD
```
"""
TRIP = "/buckets/previews?prefix=trip/&object=trip/"
SCREENS = {
    "picture in the panel": Screen(f"{TRIP}IMG_2.png", ".panel .preview img"),
    "picture in the window": Screen(f"{TRIP}IMG_2.png", ".viewer img", "$('[data-step=full]').click()"),
    "damaged picture": Screen(f"{TRIP}damaged.png&full=1", ".damaged:not([hidden])"),
    "Markdown in the panel": Screen(f"{TRIP}README.md", ".panel .markdown table"),
    "Markdown in the window": Screen(f"{TRIP}README.md&full=1", ".viewer .markdown table"),
    "wide result": Screen(f"{TRIP}places.csv", ".viewer .query-result", "$('.query .run').click()"),
}
SWIPE = """
const target = document.querySelector(".preview img");
for (const [name, clientX] of [["touchstart", arguments[0]], ["touchend", arguments[1]]]) {
  const touches = [new Touch({identifier: 1, target, clientX, clientY: 300})];
  target.dispatchEvent(new TouchEvent(name, {touches, changedTouches: touches, bubbles: true}));
}
"""


@pytest.fixture(scope="module", autouse=True)
def trip(s3):
    s3.create_bucket(Bucket="previews")
    header = ",".join(["place", *(f"visitors_{year}" for year in range(2012, 2027))])
    rows = (",".join([f"Place {row}", *(str(row * year) for year in range(15))]) for row in range(1, 40))
    picture = landscape(1, 300, 200)
    contents = {
        "IMG_2.png": picture,
        "IMG_10.png": picture,
        "README.md": README,
        "damaged.png": picture[:30],
        "places.csv": "\n".join([header, *rows]),
    }
    for name, content in contents.items():
        s3.put_object(Bucket="previews", Key=f"trip/{name}", Body=content)


@pytest.mark.parametrize("name", SCREENS)
def test_screen_has_no_faults(browser, server, name):
    open_screen(browser, server.console, FIRST, SCREENS[name])
    assert faults_of_screen(browser, name) == []


def wait_for_heading(browser, heading, name):
    script = "return document.readyState === 'complete' && document.querySelector(arguments[0])?.textContent"
    browser.wait(f"{script} === arguments[1]", heading, name)


def test_keys_and_swipes_follow_order_of_folder_and_escape_leads_back(browser, console):
    browser.go(f"{console}{TRIP}IMG_2.png&full=1")
    for key, name in (("ArrowRight", "IMG_10.png"), ("ArrowLeft", "IMG_2.png")):
        browser.press(key)
        wait_for_heading(browser, ".viewer h1", name)
    browser.run(SWIPE, 300, 100)
    wait_for_heading(browser, ".viewer h1", "IMG_10.png")
    browser.press("Escape")
    wait_for_heading(browser, ".panel h2", "IMG_10.png")


def test_markdown_loads_picture_of_bucket_and_jumps_to_heading(browser, console):
    browser.go(f"{console}{TRIP}README.md&full=1")
    browser.wait("return document.querySelector('.markdown img').naturalWidth > 0")
    browser.run("document.querySelector('.markdown [href^=\"#\"]').click()")
    assert browser.wait("return document.querySelector(':target')?.textContent") == "Plan"
