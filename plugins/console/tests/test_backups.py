"""The page "Backups"."""

import html
import re

import pytest

from tests.access.iam.guarded_scene import add_user
from tests.faults.backups.opaque_store import OpaqueStore
from tests.faults.backups.saved_store import SavedStore
from tests.faults.backups.scheduled import backing_up, section_of, wait_for_backup
from tests.support.accounts import SECOND
from tests.support.alerts import alert_receiver
from tests.support.encryption import key_file
from tests.support.iam_policies import allow
from tests.support.server import ServerProcess
from tests.support.status_client import call
from tests.support.waiting import wait_for

JSON = {"Accept": "application/json"}


def text_of(reply) -> str:
    main = reply.text.partition("<main")[2] or reply.json()["html"]
    return html.unescape(" ".join(re.sub(r"<[^>]*>", "", main).split()))


def submit(console, action: str, **fields) -> str:
    """Send a form, wait for the end of its job, and return the text of the page."""
    reply = console.post(f"/backups/{action}", data=fields)
    assert reply.status_code == 303, reply.text
    wait_for(
        lambda: all(job["stage"] != "busy" for job in console.get("/backups", headers=JSON).json()["jobs"])
    )
    return text_of(console.get(reply.headers["location"]))


def test_page_without_a_target_says_how_to_set_backups_up(console, sign_in):
    page = console.get("/backups")
    assert 'href="/backups"' in page.text
    assert "This server makes no backups" in text_of(page)
    assert "bleepstore key create backup.key" in text_of(page)
    assert "No destination is set" in text_of(page)
    assert "Back up now" not in page.text
    refused = sign_in(SECOND).get("/backups")
    assert refused.status_code == 403
    assert 'href="/backups"' not in refused.text


@pytest.fixture(scope="module")
def saving(tmp_path_factory):
    """A server whose second backup has ``papers/2026/tax.pdf`` and ``papers/2026/rent.pdf``."""
    with backing_up(SavedStore(tmp_path_factory.mktemp("saving")), "1h", forked=False) as server:
        wait_for_backup(server)
        server.s3.create_bucket(Bucket="papers")
        for name in ("tax", "rent"):
            server.s3.put_object(Bucket="papers", Key=f"2026/{name}.pdf", Body=name.encode())
        call(server, "POST", "backups", "run")
        wait_for_backup(server)
        wait_for(lambda: call(server, "GET", "backups", "run")["run"]["finished"])
        yield server


@pytest.mark.full
def test_page_has_the_state_the_list_and_the_result_of_back_up_now(saving, sign_in):
    console = sign_in(of=saving)
    page = submit(console, "run")
    wait_for(lambda: "data-waiting" not in console.get("/backups/list", headers=JSON).text)
    assert "The backup ended just nowComplete" in page
    assert re.search(r"Next run[-\d]+ [:\d]+ UTC\S* \(every hour.*?\) Last checkjust now: no faults", page), (
        page
    )
    assert re.search(r" 2 [-\d]+ [:\d]+ UTC\S* 2 7 B", text_of(console.get("/backups/list", headers=JSON)))


@pytest.mark.full
def test_existing_file_is_replaced_only_after_a_question(saving, sign_in):
    console = sign_in(of=saving)
    tax = {"bucket": "papers", "key": "2026/tax.pdf", "number": "2"}
    saving.s3.put_object(Bucket="papers", Key="2026/tax.pdf", Body=b"newer")
    assert "Replace papers/2026/tax.pdf?" in text_of(console.post("/backups/copy", data=tax))
    assert "Open the file" in submit(console, "copy", **tax, existing="keep")
    assert saving.read("papers", "2026/tax (backup 2).pdf") == b"tax"
    saving.s3.delete_object(Bucket="papers", Key="2026/rent.pdf")
    assert "missing files of papers/2026/" in submit(console, "search", path="s3://papers/2026/r")
    page = submit(console, "copy", bucket="papers", key="2026/")
    assert "Open the folder" in page
    assert "Replace…" in page
    assert [saving.read("papers", f"2026/{name}.pdf") for name in ("tax", "rent")] == [b"newer", b"rent"]
    submit(console, "copy", **tax, existing="replace")
    assert saving.read("papers", "2026/tax.pdf") == b"tax"


def test_replace_of_a_folder_names_and_uses_the_newest_backup(sign_in, tmp_path):
    store = SavedStore(tmp_path)
    store.put({"papers/d/a": b"a1", "papers/d/b": b"b1", "papers/d/scratch": b"scratch"})
    store.back_up()
    with backing_up(store, "1h", forked=False) as server:
        console = sign_in(of=server)
        server.s3.delete_object(Bucket="papers", Key="d/scratch")
        for key in ("d/a", "d/b"):
            server.s3.put_object(Bucket="papers", Key=key, Body=b"edited")
        submit(console, "run")
        server.s3.put_object(Bucket="papers", Key="d/a", Body=b"junk")
        page = submit(console, "copy", bucket="papers", key="d/")
        number = re.search(r'name="number" value="(\d+)"', console.get("/backups").text)[1]
        form = {"bucket": "papers", "key": "d/", "number": number}
        question = text_of(console.post("/backups/copy", data=form | {"existing": "ask"}))
        assert "The older backup 1 " in submit(console, "copy", **form, existing="replace")
        assert [server.read("papers", key) for key in ("d/a", "d/b")] == [b"edited", b"edited"]
    assert f"Replace uses backup {number}." in page
    assert f"differs from backup {number} " in question


@pytest.mark.full
def test_other_administrator_sees_no_search_and_no_result(saving, sign_in):
    assert "2026/tax.pdf" in submit(sign_in(of=saving), "search", path="papers")
    user = sign_in(add_user(saving, allow("*"))[1], of=saving)
    page = text_of(user.get("/backups"))
    assert "Back up now" in page
    assert "root credentials" in page
    assert "tax" not in page
    forms = {"search": {"path": "papers"}, "copy": {"bucket": "papers", "key": "2026/tax.pdf"}, "cancel": {}}
    for action, fields in forms.items():
        assert user.post(f"/backups/{action}", data=fields).status_code == 403
    reader = sign_in(add_user(saving, allow("bleepstore:Get*"))[1], of=saving)
    page = text_of(reader.get("/backups"))
    assert "Next run" in page
    assert "Back up now" not in page
    assert "All backups" not in page


@pytest.mark.full
def test_page_says_whether_the_last_alert_arrived(sign_in, tmp_path):
    with alert_receiver() as receiver:
        server = ServerProcess(tmp_path, settings={"alerts": receiver.settings()}, forked=False)
        try:
            console = sign_in(of=server.start())
            call(server, "GET", "status")  # the page shows the last round of checks
            assert "none was sent since the start" in text_of(console.get("/backups"))
            for status, text in ((200, "The last alert arrived just now"), (500, "did not arrive")):
                receiver.status_for = lambda message, status=status: status
                call(server, "POST", "alerts", "test")
                call(server, "GET", "status")
                assert text in text_of(console.get("/backups"))
        finally:
            server.kill()


@pytest.mark.full
def test_served_folder_offers_only_the_search(sign_in, tmp_path):
    (tmp_path / "files/papers").mkdir(parents=True)
    (tmp_path / "files/papers/tax.pdf").write_bytes(b"tax")
    settings = {"storage": {"backend": "files", "files": {"path": str(tmp_path / "files")}}}
    with backing_up(SavedStore(tmp_path / "store"), "1s", settings=settings, forked=False) as server:
        wait_for(lambda: server.s3.list_buckets()["Buckets"] and server.keys("papers"))
        wait_for_backup(server)
        page = submit(sign_in(of=server), "search", path="papers")
    assert "serves a folder" in page
    assert "tax.pdf" in page
    assert "Get back" not in page


@pytest.mark.full
def test_trial_says_so_and_makes_no_backup(sign_in, tmp_path):
    store = SavedStore(tmp_path / "store")
    store.put({"papers/tax.pdf": b"tax"})
    store.back_up()
    server = ServerProcess(tmp_path / "trial", settings={"backup": section_of(store)}, forked=False)
    server.directory.mkdir()
    store.run("restore", server.data, store.url, "--trial")
    try:
        console = sign_in(of=server.start())
        page = text_of(console.get("/backups"))
        refusal = text_of(console.post("/backups/run"))
    finally:
        server.kill()
    assert "is a test restore" in page
    assert "neither makes" in refusal
    assert "Back up now" not in page


def test_store_on_opaque_backend_is_not_offered_its_files(tmp_path, sign_in):
    section = {"to": (tmp_path / "backup").as_uri(), "key_file": str(key_file(tmp_path / "backup.key"))}
    server = OpaqueStore(tmp_path, backup=section).original
    try:
        server.start().bucket("key")
        call(server, "GET", "status")
        page = text_of(sign_in(of=server).get("/backups"))
    finally:
        server.kill()
    assert "may not survive" in page
    assert "storage backend" in page
    assert "Get files back" not in page
    assert "gateway" not in page
