"""The frame and the pages about the server pass the checks of `screen_checks.py`."""

import os

import pytest
from bleepstore.terminal import format_bytes
from bleepstore_console.static_files import STATIC

from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.encryption import MODES, encrypting_server, key_file

pytestmark = pytest.mark.system

SCREENS = {
    "overview": Screen("/overview", ".chart rect.server_errors"),
    "overview of a day": Screen("/overview?span=day", ".numbers[open]", "unfold()"),
    "server": Screen("/server", ".disks progress"),
    "backup on the same disk": Screen("/backups", "#risks a"),
    "error codes": Screen("/activity", ".failed .error-code"),
    "background tasks": Screen("/server/tasks", ".tasks td"),
    "notification targets": Screen("/notifications", "main [role=alert]", "$('[value=archive]').click()"),
    "encryption keys": Screen("/encryption", ".badge.warning"),
    "manual": Screen("/manual/docs/secure/quotas.md", ".manual pre"),
    "manual search": Screen("/manual/search?text=public+bucket", ".manual-results mark"),
    "manual search without results": Screen("/manual/search?text=xyzzy", ".manual .empty"),
}
EARLIER_REQUESTS = """
import random
from bleepstore_admin.calls import history_calls

async def handler(call, real=history_calls.get_request_history):
    reply, chance = await real(call), random.Random(1)
    for step in reply["steps"][12:]:
        requests = chance.randrange(300, 1800)
        step.update(requests=requests, client_errors=requests // 40, server_errors=int(requests > 1600))
        step.update(received_bytes=requests * chance.randrange(90_000), sent_bytes=requests * 150_000)
    return {**reply, "since": reply["steps"][12]["time"]}

object.__setattr__(history_calls.CALLS[0], "handler", handler)
"""
"""A server that has just started has a single bar."""
SEVERAL_DISKS = """
from bleepstore_admin.calls import server_calls
from bleepstore_admin.calls import status_calls
from bleepstore_admin.calls.disk_documents import disk_document
from bleepstore.storage import DiskStatus

async def disks(services):
    return [
        disk_document(DiskStatus(path="/srv/objects", size=2**39, free=2**37)),
        disk_document(DiskStatus(path="/long" * 15, state="draining", size=2**42, free=2**41, progress=0.4)),
        disk_document(DiskStatus(path="/mnt/third", fault="is not mounted")),
        disk_document(DiskStatus(path="/mnt/old", state="drained")),
    ]

async def get_server(call, real=server_calls.get_server):
    nodes = [{"name": name, "in_service": name == "one"} for name in ("one", "store-2.storage.example.com")]
    return {**await real(call), "node": "one", "nodes": nodes}

def node(status, real=status_calls._node):
    return {**real(status), "name": "one", "zone": "rack-a", "weight": 1, "suggested_weight": 3, "share": 0.5}

server_calls._disks, status_calls._node = disks, node
object.__setattr__(server_calls.CALLS[0], "handler", get_server)
"""
"""A node of a cluster with disks in all states. A real drain would end before the picture."""


@pytest.fixture(scope="module")
def store(tmp_path_factory, app):
    """The store's webhooks fail, because the web server of ``app`` has no POST."""
    folder = tmp_path_factory.mktemp("server-screens")
    server = encrypting_server(
        folder / "server",
        console={"enabled": True},
        encryption={"root_key_file": str(key_file(folder / "root.key"))},
        buckets=[
            "photos",
            "backups",
            *(f"project-{number:02}" for number in range(30)),
            "long-name-" * 6 + "end",
        ],
        notifications={
            "targets": {name: {"type": "webhook", "url": app.origin} for name in ("archive", "jobs")}
        },
    )
    server.prelude = EARLIER_REQUESTS + SEVERAL_DISKS
    try:
        s3 = server.start().s3
        s3.put_object(Bucket="photos", Key="cat.jpg", Body=os.urandom(900_000))
        s3.put_object(Bucket="long-name-" * 6 + "end", Key="key", Body=os.urandom(90_000))
        server.run("key", "rotate")
        s3.put_object(Bucket="backups", Key="all.tar", Body=os.urandom(300_000), **MODES["kms"])
        run("backup", server.data, folder / "backup")
        with pytest.raises(s3.exceptions.ClientError, match="ObjectLockConfigurationNotFoundError"):
            s3.get_object_lock_configuration(Bucket="photos")
        yield server.console
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.mark.parametrize("name", SCREENS)
def test_screen_has_no_fault_of_accessibility_and_fits(browser, store, name):
    open_screen(browser, store, FIRST, SCREENS[name])
    assert faults_of_screen(browser, name) == []


def test_sidebar_stays_in_view_with_many_buckets(browser, store):
    open_screen(browser, store, FIRST, Screen("/manual/docs/operate/configuration.md", ".manual"))
    top, bottom, height, scrolled = browser.run(
        """
        scrollTo(0, 3000);
        const box = (selector) => document.querySelector(selector).getBoundingClientRect();
        return [box(".brand").top, box(".leave").bottom, innerHeight, scrollY];
        """
    )
    assert scrolled > 0
    assert 0 <= top < bottom <= height


def test_list_of_buckets_scrolls_to_the_open_one(browser, store):
    open_screen(browser, store, FIRST, Screen("/buckets/project-29", ".buckets [aria-current]"))
    assert browser.run(
        """
        const link = document.querySelector(".buckets [aria-current]");
        const {x, y} = link.getBoundingClientRect();
        return link.contains(document.elementFromPoint(x + 10, y + 10));
        """
    )


def test_scripts_write_sizes_as_the_command_line_does(browser, store):
    sizes = [
        0,
        1,
        1023,
        1024,
        1280,
        1792,
        102_348,
        102_349,
        102_912,
        103_936,
        1_048_524,
        1_048_525,
        2**50,
        2**52,
    ]
    browser.go(f"{store}/sign-in")
    written = browser.run(
        "return arguments[1].map((await import(arguments[0])).size)", f"{STATIC}/sizes.js", sizes
    )
    assert written == list(map(format_bytes, sizes))
