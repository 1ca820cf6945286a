"""The pages about the server never sound safer than ``bleepstore status``."""

import html
import re

import httpx
import pytest

from tests.access.iam.guarded_scene import add_user
from tests.faults.status.test_protection import rewrite_record
from tests.support.accounts import SECOND
from tests.support.commands import run
from tests.support.encryption import MODES, key_file
from tests.support.iam_policies import allow
from tests.support.server import ServerProcess
from tests.support.status_client import status
from tests.support.waiting import wait_for

PAGES = ("/overview", "/server", "/backups")
FIVE_NODES = """
from bleepstore_admin.calls import server_calls, status_calls

async def get_server(call, real=server_calls.get_server):
    return {**await real(call), "nodes": [{"name": name, "in_service": True} for name in "abcde"]}

def status_document(*arguments, real=status_calls.status_document):
    status = real(*arguments)
    status["protection"]["copies"] = 2
    status["nodes"] = [
        {**status["nodes"][0], "name": name, "zone": zone, "answers": name != "e"}
        for name, zone in zip("abcde", "xxxyz")
    ]
    return status

status_calls.status_document = status_document
object.__setattr__(server_calls.CALLS[0], "handler", get_server)
"""
"""A real node is both silent and in service only for a few seconds."""


def words(console: httpx.Client, path: str) -> str:
    reply = console.get(path)
    assert reply.status_code == 200, reply.text
    text = re.sub(r"<[^>]*>", " ", reply.text.partition("<main")[2])
    return html.unescape(" ".join(text.split()))


@pytest.fixture
def store(tmp_path):
    store = ServerProcess(tmp_path / "store", buckets=["photos"])
    yield store
    store.kill()


def test_empty_store_has_no_warning_about_backups(store, sign_in):
    store.accounts = [SECOND]  # FIRST has the default keys, which need attention
    console = sign_in(SECOND, store.start())
    overview = words(console, "/overview")
    assert "Status No known problems" in overview
    assert "no data yet" in overview
    for path in PAGES:
        assert "may not survive" not in words(console, path)


def test_pages_with_backup_on_the_same_disk_say_so(store, sign_in, tmp_path):
    console = sign_in(of=store.start())
    store.bucket("key")
    assert "one copy and no backup" in words(console, "/overview")
    assert "no complete check is known" in words(console, "/server")
    run("backup", store.data, tmp_path / "backup")
    for path in PAGES:
        assert "on the same disk" in words(console, path)
    assert "Status Not protected" in words(console, "/overview")


@pytest.mark.full
@pytest.mark.parametrize(
    ("days_ago", "record", "verdict", "remark"),
    [
        ([1], {"same_disk": False}, "No known problems", "on another disk"),
        ([1], {"same_disk": False, "metadata_only": True}, "No known problems", "metadata only"),
        ([1], {"same_disk": None}, "Not protected", "not on a permanent disk"),
        ([40], {"same_disk": False}, "Not protected", "older than 35 days"),
        ([4, 3, 2], {"same_disk": False}, "Not safe: 1 problem", "every 1 day,"),
    ],
)
def test_verdict_follows_the_recorded_backups(store, sign_in, tmp_path, days_ago, record, verdict, remark):
    store.accounts = [SECOND]  # FIRST has the default keys, which need attention
    console = sign_in(SECOND, store.start())
    store.bucket("key")
    run("backup", store.data, tmp_path / "backup")
    rewrite_record(store, *days_ago, **record)
    reply = status(store)
    assert ("figure good" in console.get("/overview").text) == (reply["safe"] and reply["protected"])
    assert f"Status {verdict}" in words(console, "/overview")
    for path in PAGES:
        assert remark in words(console, path)


@pytest.mark.full
def test_folder_backup_of_encrypted_store_warns_of_the_root_key(store, sign_in, tmp_path):
    store.settings = {"encryption": {"root_key_file": str(key_file(tmp_path / "root.key"))}}
    console = sign_in(of=store.start())
    run("backup", store.data, tmp_path / "backup")
    for path in PAGES:
        assert "may lack the root key" in words(console, path)


@pytest.mark.full
@pytest.mark.parametrize("include_keys", [True, False])
def test_scheduled_backup_warns_of_the_root_key_unless_included(store, sign_in, tmp_path, include_keys):
    (tmp_path / "target").mkdir()
    store.settings = {
        "encryption": {"root_key_file": str(key_file(tmp_path / "root.key"))},
        "backup": {
            "to": (tmp_path / "target").as_uri(),
            "key_file": str(key_file(tmp_path / "backup.key")),
            "include_keys": include_keys,
        },
    }
    console = sign_in(of=store.start())
    wait_for(lambda: status(store)["protection"]["backup"])
    assert ("may lack the root key" in words(console, "/backups")) != include_keys


def test_refused_status_is_unknown(server, sign_in):
    _, user = add_user(server, allow("bleepstore:GetServer"))
    console = sign_in(user)
    assert "Status Unknown" in words(console, "/overview")
    assert "Copies unknown" in words(console, "/server")
    assert "Last data check unknown" in words(console, "/server")


@pytest.mark.full
def test_overview_names_default_keys_and_lenient_mode(store, sign_in):
    store.settings = {"server": {"for_tests": True, "lenient": True}}
    page = words(sign_in(of=store.start()), "/overview")
    for text in ("the public defaults", "is for tests", "any unknown access key"):
        assert text in page


@pytest.mark.full
def test_cluster_pages_have_silent_nodes_and_the_warnings_of_status(store, sign_in):
    store.prelude = FIVE_NODES
    console = sign_in(of=store.start())
    for text in ("4 of 5 in service", "Zone x has 3 of 5 nodes", "If two nodes fail"):
        assert text in words(console, "/overview")
    assert "e does not answer" in words(console, "/server")


@pytest.mark.full
def test_encryption_with_exposed_keys_or_plain_objects_is_not_green(store, sign_in):
    console = sign_in(of=store.start())
    store.s3.put_object(Bucket="photos", Key="encrypted", Body=b"text", **MODES["s3"])
    assert "Stored objects keys not protected" in words(console, "/encryption")
    store.s3.put_object(Bucket="photos", Key="plain", Body=b"text")
    assert "Stored objects not all encrypted" in words(console, "/encryption")
