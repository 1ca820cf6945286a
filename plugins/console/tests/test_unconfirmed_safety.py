"""The pages of a server that fails, or whose records promise more than the console can confirm."""

import shutil

import pytest
from bleepstore.problems import Problem, Problems
from bleepstore_console.server import notification_targets

from tests.faults.backups.saved_store import SavedStore
from tests.faults.backups.scheduled import CREDENTIALS, backing_up, use_service
from tests.support.accounts import FIRST, SECOND
from tests.support.replication import put_rules, rule, versioned_bucket
from tests.support.server import ServerProcess
from tests.support.status_client import call, status, wait_for_problem
from tests.support.waiting import wait_for

CUT_OFF = """
from bleepstore.metadata import MetadataEngine
from bleepstore.s3.pipeline import Pipeline

def create_pipeline(self, *arguments, real=Pipeline.__init__, **options):
    real(self, *arguments, **options)
    self._process = self._process_in_cluster

Pipeline.__init__ = create_pipeline
MetadataEngine.is_cut_off = True
"""
"""A real node needs half a minute to notice that it is cut off."""
TWO_NODES = """
from bleepstore_admin.calls import server_calls, status_calls

async def get_server(call, real=server_calls.get_server):
    nodes = [{"name": "a", "in_service": True}, {"name": "b", "in_service": False}]
    return {**await real(call), "node": "a", "nodes": nodes}

def status_document(*arguments, real=status_calls.status_document):
    return {**real(*arguments), "protected": True}

status_calls.status_document = status_document
object.__setattr__(server_calls.CALLS[0], "handler", get_server)
"""
"""A real node is out of service without a problem only for a few seconds."""


@pytest.fixture
def store(tmp_path):
    store = ServerProcess(tmp_path / "store")
    yield store
    store.kill()


def test_backups_deleted_at_the_target_are_not_confirmed(sign_in, tmp_path):
    saved = SavedStore(tmp_path)
    with backing_up(saved, "1h") as server:
        wait_for(lambda: status(server)["protection"]["target"]["checked"])
        console = sign_in(of=server)
        shutil.rmtree(saved.target)
        wait_for(lambda: call(server, "GET", "backups")["listing"]["failure"])
        page = console.get("/backups").text
        assert 'role="alert">The backups may be gone' in page
        assert "no faults found" not in page
        assert "does not check" in console.get("/overview").text


def test_backup_to_service_on_this_machine_is_a_risk(store, sign_in, tmp_path):
    store.start().s3.create_bucket(Bucket="offsite")
    (tmp_path / "saved").mkdir()
    saved = SavedStore(tmp_path / "saved")
    use_service(saved, store.url)
    with backing_up(saved, "1h", environ=CREDENTIALS) as server:
        wait_for(lambda: status(server)["protection"]["backup"])
        server.bucket("key")
        console = sign_in(of=server)
        assert "Not protected" in console.get("/overview").text
        for path in ("/overview", "/server", "/backups"):
            page = console.get(path).text
            assert "on another disk" not in page
            assert "may be on the same disk" in page
        wait_for(lambda: "This list was read" in console.get("/backups").text)


def test_node_without_majority_shows_its_problems(store, sign_in):
    store.prelude = CUT_OFF
    store.start()
    for subject in "abcd":
        problem = Problem(kind="cut", subject=subject, severity="critical", text="Cut.", remedy="Fix it.")
        Problems(store.data).record(problem)
    status(store)
    console = sign_in(of=store)
    page = console.get("/overview").text
    assert "Fix it." in page
    assert "<details open>" in page
    assert "has lost contact" in console.get("/").text
    for access_key, secret_key in ("unknown", FIRST.secret_key), (FIRST.access_key, "wrong"):
        assert console.post("/sign-in", data={"access_key": access_key, "secret_key": secret_key}).is_error


def test_node_out_of_service_needs_attention_and_activity_names_its_node(store, sign_in):
    store.accounts = [SECOND]  # FIRST has the default keys, which need attention
    store.prelude = TWO_NODES
    console = sign_in(SECOND, store.start())
    assert "Needs attention" in console.get("/overview").text
    assert "requests to the node a." in console.get("/activity").text


@pytest.mark.parametrize("reason", ["test restore", "disabled"])
def test_replication_that_does_not_run_has_no_refusing_target(store, sign_in, reason):
    s3 = store.start().s3
    target = versioned_bucket(s3)
    put_rules(s3, versioned_bucket(s3, "source"), rule(target))
    s3.delete_bucket(Bucket=target)
    s3.put_object(Bucket="source", Key="key")
    console = sign_in(of=store)
    wait_for(lambda: "refuses the copies" in console.get("/overview").text)
    store.stop()
    if reason == "disabled":
        store.settings = {"plugins": {"disabled": ["replication"]}}
    else:
        (store.data / "metadata.db.trial").touch()
    console = sign_in(of=store.start())
    for path in ("/overview", "/server"):
        assert "Replication needs attention" not in console.get(path).text


def test_public_url_of_test_restore_has_a_warning(store, sign_in):
    store.settings = {"server": {"public_url": "https://s3.example.com"}}
    store.start().stop()
    (store.data / "metadata.db.trial").touch()
    assert "may lead to the original store" in sign_in(SECOND, store.start()).get("/connect").text


def test_versioning_with_paused_lifecycle_has_no_time_limit(store, sign_in):
    store.settings = {"lifecycle": {"paused": True}, "buckets": [{"photos": {"keep_deleted": "1d"}}]}
    wait_for_problem(store.start(), "lifecycle-paused")
    assert "no time limit is applied now" in sign_in(of=store).get("/buckets/photos/settings").text


def test_read_only_folder_has_no_writers(store, sign_in, tmp_path):
    (tmp_path / "share" / "photos").mkdir(parents=True)
    files = {"path": str(tmp_path / "share"), "read_only": True}
    store.settings = {"storage": {"backend": "files", "files": files}}
    console = sign_in(of=store.start())
    for path in ("settings", "settings/policy"):
        page = console.get(f"/buckets/photos/{path}").text
        assert "Nobody while the store is read-only" in page
        assert "its own permissions" in page


@pytest.mark.parametrize(
    "fault", [{"dropped": 1}, {"refused": 1}, {"waiting_events": 1}, {"answer": None}, {"answer": "HTTP 500"}]
)
def test_notification_target_with_undelivered_events_is_not_green(fault):
    healthy = {"failing_since": None, "refused": 0, "dropped": 0, "waiting_events": 0, "answer": "accepted"}
    assert "good" in notification_targets._verdict(healthy)
    assert "good" not in notification_targets._verdict(healthy | fault)
