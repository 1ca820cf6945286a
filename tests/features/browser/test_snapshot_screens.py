"""The pages of snapshots and forks in Chromium."""

import json
from contextlib import closing

import pytest
from bleepstore.client.blocking import BlockingClient
from bleepstore.secret import Secret

from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST
from tests.support.held_copies import held_copies, server_that_holds_copies
from tests.support.query_calls import connect
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

LIST = "/buckets/photos/snapshots"
SUBMIT = "$('main [name=name]').value = '{}'; $('main form button.main').click()"
SCREENS = {
    "snapshots": Screen(LIST, ".snapshots"),
    "new snapshot": Screen(LIST, ".pop[open]", "$('.pop').open = true"),
    "no snapshots": Screen("/buckets/trial/snapshots", ".origin ~ .empty"),
    "folder of a snapshot": Screen(f"{LIST}/monday", ".in-snapshot ~ .list"),
    "restore of a snapshot": Screen(f"{LIST}/monday/restore", ".counts + form"),
    "removal of a snapshot": Screen(f"{LIST}/monday/remove", ".question"),
    "new fork": Screen("/buckets/photos/forks?snapshot=monday", ".new-fork .message", SUBMIT.format("trial")),
    "warning of a fork": Screen("/buckets/photos/forks", ".job [role=alert]", SUBMIT.format("warned")),
    "folder of a fork": Screen("/buckets/trial", ".origin"),
    "bucket that has snapshots": Screen("/buckets/photos/settings/delete", "#delete .message a"),
}


def copy(server, kind, name, **content):
    """Take a snapshot or make a fork of photos, and wait until it is ready."""
    signer = (FIRST.access_key, Secret(FIRST.secret_key), server.region)
    with closing(BlockingClient(server.url, *signer)) as blocking:
        admin = blocking.client.admin
        path = ("buckets", "photos", kind)
        blocking.run(admin("POST", *path, content={"name": name, **content}))
        wait_for(lambda: blocking.run(admin("GET", *path, name))["state"] == "ready")


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    server = server_that_holds_copies(tmp_path_factory.mktemp("snapshots"))
    try:
        s3 = connect(server.start().url, "s3", FIRST)
        s3.create_bucket(Bucket="photos")
        for key in ("2026/beach.jpg", "cat.jpg", "notes.txt"):
            s3.put_object(Bucket="photos", Key=key, Body=b"old" * 1000)
        copy(server, "snapshots", "monday")
        copy(server, "forks", "trial", snapshot="monday")
        for key in ("cat.jpg", "dog.jpg"):
            s3.put_object(Bucket="photos", Key=key, Body=b"new")
        copy(server, "snapshots", "before-the-migration-of-all-thumbnails-to-webp")
        resource = "arn:aws:s3:::photos/*"
        deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": resource}
        s3.put_bucket_policy(Bucket="photos", Policy=json.dumps({"Statement": [deny]}))
        yield server
    finally:
        server.kill()


@pytest.mark.parametrize("name", SCREENS)
def test_screen_is_accessible_and_fits(browser, store, name):
    open_screen(browser, store.console, FIRST, SCREENS[name])
    assert faults_of_screen(browser, name) == []


@pytest.mark.parametrize(
    ("kind", "result"),
    [("snapshot", "[aria-label='Restore running']"), ("fork", "[href='/buckets/running']")],
)
def test_screen_of_a_running_copy_is_loaded_again_when_it_is_ready(browser, store, kind, result):
    screen = Screen(f"/buckets/photos/{kind}s", "[data-job] progress", SUBMIT.format("running"))
    with held_copies(store):
        open_screen(browser, store.console, FIRST, screen)
        assert faults_of_screen(browser, f"running {kind}") == []
    browser.wait("return !!document.querySelector(arguments[0])", f"main {result}")
