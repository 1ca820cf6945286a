"""New folders, and renaming, moving and copying with undo: on a real server, without scripts."""

import html
import re
import uuid
from datetime import UTC, datetime, timedelta

import pytest

from tests.faults.status.test_known_damage import DATA, flip, written_file
from tests.support.server import ServerProcess

JSON = {"Accept": "application/json"}
READ_WRITE = ("GetObject", "PutObject", "DeleteObject")


class Files:
    """A bucket as a person changes it in the console, and as S3 shows it."""

    def __init__(self, console, s3, bucket):
        self.console = console
        self.s3 = s3
        self.bucket = bucket
        self.page = ""

    def put(self, *keys, **arguments):
        """Each object has its key as its content."""
        for key in keys:
            body = b"" if key.endswith("/") else key.encode()
            self.s3.put_object(**{"Bucket": self.bucket, "Key": key, "Body": body, **arguments})

    def contents(self, bucket=None):
        bucket = bucket or self.bucket
        keys = [entry["Key"] for entry in self.s3.list_objects_v2(Bucket=bucket).get("Contents", ())]
        return {key: self.s3.get_object(Bucket=bucket, Key=key)["Body"].read().decode() for key in keys}

    def post(self, path, status=200, **fields):
        reply = self.console.post(path, data=fields, follow_redirects=True)
        assert reply.status_code == status, reply.text
        self.page = html.unescape(reply.text)
        return self.page

    def send(self, action, to="", **fields):
        """``to``: a folder of the bucket, or ``//bucket/folder/``."""
        to = to[2:] if to.startswith("//") else f"{self.bucket}/{to}"
        return self.post(f"/buckets/{self.bucket}/moves", action=action, to=to, **fields)

    def answer(self, existing):
        return self.post(re.search(r'action="(/moves/[^/]+/run)"', self.page)[1], existing=existing)

    def undo(self, **arguments):
        return self.post(re.search(r'action="(/moves/[^/]+/undo)"', self.page)[1], **arguments)

    def keep_versions(self, status="Enabled"):
        self.s3.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": status})


@pytest.fixture
def files(console, s3, bucket):
    return Files(console, s3, bucket)


@pytest.fixture
def other(s3):
    name = f"other-{uuid.uuid4().hex[:16]}"
    s3.create_bucket(Bucket=name)
    return name


@pytest.fixture
def own_server(tmp_path):
    server = ServerProcess(tmp_path)
    yield server.start()
    server.kill()


def test_new_folder_is_created_once(files):
    path = f"/buckets/{files.bucket}/new-folder"
    assert "Created the folder b." in files.post(path, prefix="a/", name=" b ")
    refusal = files.post(path, 400, name="a")
    assert "already is a folder" in refusal
    assert "name a." in refusal
    assert files.contents() == {"a/b/": ""}


@pytest.mark.parametrize("name", ["", " ", "a/b", "..", pytest.param("ü" * 513, id="long")])
def test_impossible_name_is_refused(files, name):
    files.put("k")
    files.post(f"/buckets/{files.bucket}/new-folder", 400, name=name)
    files.send("rename", key="k", name=name, status=400)
    assert files.contents() == {"k": "k"}


@pytest.mark.full
@pytest.mark.parametrize("versioning", ["", "Enabled", "Suspended"])
def test_selection_moves_and_undo_brings_it_back(files, versioning):
    if versioning:
        files.keep_versions(versioning)
    files.put("a/", "a/empty/", "a/x", "a//y", "ab", "k", "to/", "to/a/", "to/a/own")
    before = files.contents()
    assert "Moved 5 objects to to/." in files.send("move", "to/", folder="a/", key="k")
    moved = {"to/a/empty/": "", "to/a/x": "a/x", "to/a//y": "a//y", "to/k": "k"}
    assert files.contents() == {"ab": "ab", "to/": "", "to/a/": "", "to/a/own": "to/a/own", **moved}
    assert "Undid the move of 5 objects." in files.undo()
    assert files.contents() == before


def test_rename_changes_the_name_within_the_folder(files):
    files.put("a/b/x", "a/c/x", "a/k")
    assert "Renamed k to new.txt." in files.send("rename", key="a/k", name="new.txt")
    refusal = files.send("rename", folder="a/b/", name="c", status=400)
    assert "already is a folder" in refusal
    assert "name c." in refusal
    assert "Renamed b/ to d/." in files.send("rename", folder="a/b/", name="d")
    assert files.contents() == {"a/c/x": "a/c/x", "a/d/x": "a/b/x", "a/new.txt": "a/k"}


def test_strange_key_moves_to_another_bucket_and_back(files, other, strange_key):
    files.put(strange_key)
    assert "Moved " in files.send("move", f"//{other}", key=strange_key)
    assert "<img src=x" not in files.console.get(f"/buckets/{other}").text
    assert files.contents() == {}
    assert list(files.contents(other).values()) == [strange_key]
    files.undo()
    assert files.contents() == {strange_key: strange_key}
    assert files.contents(other) == {}


@pytest.mark.parametrize(("action", "grants"), [("move", 2), ("copy", 1)])
def test_properties_reach_another_bucket(files, s3, other, action, grants):
    properties = {"ContentType": "a/b", "Metadata": {"mtime": "12.5"}, "ServerSideEncryption": "aws:kms"}
    files.put("k", Tagging="a=1", ACL="public-read", **properties)
    files.send(action, f"//{other}/in", key="k")
    copy = s3.get_object(Bucket=other, Key="in/k")
    assert {name: copy[name] for name in properties} == properties
    assert copy["TagCount"] == 1
    assert len(s3.get_object_acl(Bucket=other, Key="in/k")["Grants"]) == grants


def test_copy_into_the_same_folder_gets_a_number(files):
    files.put("a/x", "k.tar.gz", "k (2).tar.gz")
    assert "as k (3).tar.gz." in files.send("copy", key="k.tar.gz")
    assert "as a (2)/." in files.send("copy", folder="a/")
    assert files.contents()["a (2)/x"] == "a/x"
    files.undo()
    assert set(files.contents()) == {"a/x", "k.tar.gz", "k (2).tar.gz", "k (3).tar.gz"}


@pytest.mark.parametrize("action", ["move", "copy"])
def test_folder_cannot_go_into_itself(files, action):
    files.put("a/b/x", "k")
    assert "into itself" in files.send(action, "a/", folder="a/", status=400)
    assert "into itself" in files.send(action, "a/b/", folder="a/", key="k", status=400)
    assert set(files.contents()) == {"a/b/x", "k"}


def test_all_entries_move_into_one_of_them(files):
    files.put("a/x", "b/x", "k")
    files.send("move", "a/", folder=["a/", "b/"], key="k")
    assert set(files.contents()) == {"a/x", "a/b/x", "a/k"}


def test_object_whose_new_key_is_in_the_selection_is_reported(files):
    files.put("a/a/x", "a/a/a/x")
    assert "a/a/x is inside" in files.send("move", folder="a/a/")
    assert files.contents() == {"a/x": "a/a/x", "a/a/a/x": "a/a/a/x"}


@pytest.mark.parametrize(
    ("answer", "result"),
    [
        ("skip", {"k.txt": "k.txt", "to/k.txt": "to/k.txt"}),
        ("keep", {"to/k (2).txt": "k.txt", "to/k.txt": "to/k.txt"}),
        ("replace", {"to/k.txt": "k.txt"}),
    ],
)
def test_taken_name_is_a_question(files, answer, result):
    files.put("free", "k.txt", "to/k.txt")
    assert "Undo cannot restore it" in files.send("move", "to/", key=["free", "k.txt"])
    assert files.contents() == {"k.txt": "k.txt", "to/free": "free", "to/k.txt": "to/k.txt"}
    files.answer(answer)
    assert files.contents() == {"to/free": "free", **result}
    report = files.undo()
    assert ("cannot be restored" in report) == (answer == "replace")
    assert ("1 object that" in report) == (answer == "replace")


@pytest.mark.parametrize("action", ["move", "copy"])
def test_undo_restores_the_replaced_version(files, action):
    files.put("to/from before versioning")
    files.keep_versions()
    files.put("k", "to/k", "from before versioning")
    before = files.contents()
    assert "as an older version" in files.send(action, "to/", key=["k", "from before versioning"])
    assert "Replaced 2 objects." in files.answer("replace")
    files.undo()
    assert files.contents() == before


@pytest.mark.parametrize(("action", "is_other_bucket"), [("move", False), ("move", True), ("copy", False)])
def test_damaged_source_replaces_no_object(own_server, sign_in, action, is_other_bucket):
    server = own_server  # the shared server must have no problems
    files = Files(sign_in(of=server), server.s3, server.bucket())
    bucket = server.bucket() if is_other_bucket else files.bucket
    server.s3.put_object(Bucket=bucket, Key="to/k", Body=b"intact")
    flip(written_file(server, server.s3.put_object, Bucket=files.bucket, Key="k", Body=DATA))

    files.send(action, f"//{bucket}/to/", key=["k"])

    assert "1 object was not" in files.answer("replace")
    assert "k" in server.keys(files.bucket)
    assert server.read(bucket, "to/k") == b"intact"


def test_search_results_with_one_name_do_not_replace_each_other(files):
    files.put("a/k", "b/k", "to/k")
    files.send("move", "to/", key=["a/k", "b/k", "to/k"])
    files.answer("replace")
    assert sorted(files.contents().values()) == ["a/k", "b/k", "to/k"]


def test_undo_of_a_move_keeps_later_writes(files):
    files.put("changed", "taken", "plain")
    files.send("move", "to/", key=["changed", "taken", "plain"])
    files.put("to/changed", "taken", Body=b"later")
    report = files.undo()
    assert "2 objects could not be taken back" in report
    assert "to/changed<small>It has changed" in report
    assert files.contents() == {
        "plain": "plain",
        "taken": "later",
        "to/changed": "later",
        "to/taken": "taken",
    }
    files.s3.delete_object(Bucket=files.bucket, Key="taken")
    files.undo()  # Try again
    assert files.contents() == {"plain": "plain", "taken": "taken", "to/changed": "later"}


def test_undo_of_a_copy_keeps_the_only_copy_and_later_writes(files):
    files.put("changed", "deleted", "plain", "replacing", "to/replacing")
    files.send("copy", "to/", key=["changed", "deleted", "plain", "replacing"])
    files.answer("replace")
    files.put("to/changed", Body=b"later")
    files.s3.delete_object(Bucket=files.bucket, Key="deleted")
    assert "3 objects could not be taken back" in files.undo()
    assert {key for key in files.contents() if "/" in key} == {"to/changed", "to/deleted", "to/replacing"}


def test_second_undo_changes_nothing(files):
    files.put("k")
    page = files.send("copy", "to/", key="k")
    files.undo()
    files.put("to/k", Body=b"k")
    files.page = page
    files.undo(status=400)
    assert "to/k" in files.contents()


def test_partial_failure_names_each_object_and_can_be_undone(files):
    long_key = "a/" + "x" * 1020
    files.put("a/short", long_key)
    report = files.send("move", "further/", folder="a/", key="missing")
    assert "Moved 1 object to further/" in report
    assert "2 objects were not" in report
    assert re.search(f"{long_key}<small>[^<]*1,024 bytes", report)
    assert "missing<small>It does not exist any more." in report
    files.undo()
    assert set(files.contents()) == {"a/short", long_key}


def test_object_beyond_the_quota_stays(files):
    files.put("large", Body=b"x" * 2 * 1024 * 1024)
    assert re.search("large<small>[^<]*may store 1048576 bytes", files.send("move", "//small", key="large"))
    assert set(files.contents()) == {"large"}


def test_locked_object_keeps_its_lock_or_stays(console, s3, other):
    s3.create_bucket(Bucket=f"{other}-locks", ObjectLockEnabledForBucket=True)
    files = Files(console, s3, f"{other}-locks")
    until = (datetime.now(UTC) + timedelta(days=1)).replace(microsecond=0)
    files.put("k", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    assert "1 object was not moved" in files.send("move", f"//{other}", key="k")
    assert "Copied k" in files.send("copy", f"//{other}", key="k")
    files.send("move", "to/", key="k")
    assert s3.head_object(Bucket=files.bucket, Key="to/k")["ObjectLockRetainUntilDate"] == until


def test_user_with_one_folder_moves_inside_it(sign_in_with, s3, bucket):
    rights = {"ListBucket": bucket, **dict.fromkeys(READ_WRITE, f"{bucket}/home/*")}
    files = Files(sign_in_with(rights, folders="home/*"), s3, bucket)
    files.put("home/a/x", "secret/x")
    assert "Moved a/ to home/b/." in files.send("move", "home/b/", folder="home/a/", prefix="home/")
    assert "Nothing was moved." in files.send("move", "secret/", folder="home/b/")
    assert set(files.contents()) == {"home/b/a/x", "secret/x"}

    def places(**query):
        reply = files.console.get("/destinations", params=query).json()
        return [place["prefix"] for place in reply["places"]], reply["may_write"]

    assert places() == places(bucket=bucket) == (["home/"], False)
    assert places(bucket=bucket, prefix="home/") == (["home/b/"], True)


def test_object_that_may_not_be_deleted_leaves_no_copy(sign_in_with, s3, bucket):
    rights = {"ListBucket": bucket, "GetObject*": f"{bucket}/*", "PutObject": f"{bucket}/*"}
    files = Files(sign_in_with({**rights, "DeleteObject": f"{bucket}/to/*"}), s3, bucket)
    files.put("k")
    assert "k<small>You may not delete it." in files.send("move", "to/", key="k")
    assert set(files.contents()) == {"k"}


def test_copy_onto_object_that_may_not_be_read_keeps_both_without_a_question(sign_in_with, s3, bucket):
    rights = {"ListBucket": bucket, "GetObject*": f"{bucket}/k", "PutObject": f"{bucket}/*"}
    files = Files(sign_in_with(rights), s3, bucket)
    files.put("k", "inbox/k")
    assert "as k (2)." in files.send("copy", "inbox/", key="k")
    assert files.contents() == {"k": "k", "inbox/k": "inbox/k", "inbox/k (2)": "k"}


def test_cancelled_move_does_not_start_and_belongs_to_its_session(files, sign_in):
    files.put("k")
    fields = {"action": "move", "key": "k", "to": f"{files.bucket}/to/"}
    begun = files.console.post(f"/buckets/{files.bucket}/moves", data=fields, headers=JSON).json()
    assert sign_in().post(f"/moves/{begun['id']}/run").status_code == 404
    report = files.post(f"/moves/{begun['id']}/cancel")
    assert "Nothing was moved" in report
    assert "was cancelled" in report
    files.post(f"/moves/{begun['id']}/run")
    assert set(files.contents()) == {"k"}


def test_buttons_without_scripts_lead_to_a_form(files):
    files.put("a/k")
    page = files.console.get(f"/buckets/{files.bucket}", params={"prefix": "a/"}).text
    move = re.search(r'data-action="move"[^>]* formaction="([^"]+)"', page)[1]
    assert f'name="to" value="{files.bucket}/a/"' in files.post(move, key="a/k")
    assert 'name="name"' in files.console.get(f"/buckets/{files.bucket}/new-folder").text
