"""``bleepstore backups find`` and ``get``: which backup and which keys they take."""

import re
import shlex
import tempfile
from collections import Counter

import pytest
from bleepstore_backup.targets.files import TargetFiles

from tests.faults.backups.aging_store import blob_of, change
from tests.faults.backups.saved_store import FILES
from tests.faults.backups.served_backups import ServedBackups
from tests.support.server import ServerProcess


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("find"), settings={"metadata": {"durability": "relaxed"}})
    yield server.start()
    server.stop()


@pytest.fixture
def served(server, tmp_path):
    return ServedBackups(server, tmp_path)


def test_deleted_file_is_found_and_is_back_after_one_command(served, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(temporary := served.folder / "tmp"))
    temporary.mkdir()
    headers = {"ContentType": "application/pdf", "CacheControl": "no-cache", "Metadata": {"year": "2026"}}
    served.put({"2026/tax.pdf": b"draft", "2026/other": b"other"})
    served.back_up()
    served.put({"2026/tax.pdf": blob_of("tax")}, Tagging="kind=tax", StorageClass="STANDARD_IA", **headers)
    served.back_up()
    served.delete("2026/tax.pdf")
    served.back_up()

    *states, summary = served.lines("find", "2026/tax")
    assert [(one["size"], one["number"], one["in_store"]) for one in states] == [
        (70_000, 2, False),
        (5, 1, False),
    ]
    assert summary["states"] == 2
    assert summary["searched"] == 3
    assert "1 object (68.4 KiB) restored, from backup 2" in served.get("2026/tax.pdf")
    named = {"Bucket": served.bucket, "Key": "2026/tax.pdf"}
    assert served.s3.head_object(**named).items() >= (headers | {"StorageClass": "STANDARD_IA"}).items()
    assert served.s3.get_object_tagging(**named)["TagSet"] == [{"Key": "kind", "Value": "tax"}]
    assert "1 already in the store" in served.get("2026/tax.pdf")
    assert "pass --overwrite" in served.get("2026/tax.pdf", "--number", 1, status=1)
    assert served.objects()["2026/tax.pdf"] == blob_of("tax")
    served.get("2026/tax.pdf", "--number", 1, "--overwrite")
    assert served.objects()["2026/tax.pdf"] == b"draft"
    assert not [*temporary.iterdir()]


@pytest.mark.full
def test_find_lists_each_state_once_and_reads_each_base_once(served, monkeypatch):
    served.put({f"filler/{number}": blob_of(number)[:60_000] for number in range(12)})
    for number in range(1, 7):
        served.put({"a/changing": b"x" * ((number + 1) // 2), f"a/new-{number}": b"new"})
        served.delete(f"a/new-{number - 1}", *(f"filler/{one}" for one in range(12) if number == 5))
        served.put({f"more/{one}": blob_of(one)[:60_000] for one in range(60) if number == 3})
        served.back_up()
    read = TargetFiles.read
    reads = Counter()
    monkeypatch.setattr(TargetFiles, "read", lambda files, name: reads.update([name]) or read(files, name))
    *states, _ = served.lines("find", "a/")
    assert [(one["key"], one["number"]) for one in states] == [
        *(("a/changing", number) for number in range(6, 0, -1)),
        *((f"a/new-{number}", number) for number in range(1, 7)),
    ]
    bases = [count for name, count in reads.items() if name.startswith("bases/")]
    assert bases == [1] * len([*served.target.glob("bases/[!.]*")])
    assert 1 < len(bases) < 6
    assert [one["number"] for one in served.lines("find", "filler/0")[:-1]] == [4]
    progress, *limited, summary = served.lines("find", "a/", "--limit", 2, "--progress")
    assert progress["type"] == "progress"
    assert progress["total"] == 6
    assert [one for one in limited if one["type"] == "state"] == states[:2]
    assert summary["truncated"] is True
    served.get("filler/3")  # it compares the hash of the working copy after the later points
    assert served.objects()["filler/3"] == blob_of(3)[:60_000]


def test_name_is_a_key_before_it_is_a_folder_and_never_a_prefix(served):
    files = {"tax": b"key", "tax/": b"", "tax/a": b"a", "taxi/b": b"b", "taxes.pdf": b"c"}
    served.put(files)
    served.back_up()
    served.delete(*files)
    output = served.get("taxe", status=1)
    assert "taxes.pdf" in served.command(*shlex.split(re.search("`(.*)`", output)[1])[1:])[0]
    assert served.lines("find", "none", status=1)[-1]["states"] == 0
    assert "also has the folder" in served.get("tax")
    assert [*served.objects()] == ["tax"]
    served.get("tax/")
    served.get("taxi")
    assert [*served.objects()] == ["tax", "tax/", "tax/a", "taxi/b"]
    served.get("")
    assert served.objects() == files


def test_keys_are_literal(served):
    files = {key: key.encode() for key in ("a b+c", "a%20b", "what?#1", "line\nbreak", "税/ü", "x//y", "`'")}
    served.put(files)
    served.back_up()
    served.delete(*files)
    assert "line\\nbreak" in served.run("backups", "find", f"s3://{served.bucket}", served.url)
    for key in files:
        assert [one["key"] for one in served.lines("find", key)[:-1]] == [key]
        served.get(key)
    assert served.objects() == files


def test_folder_comes_from_the_newest_backup_with_a_key_that_the_store_lacks(served):
    served.put({"d/first": b"1", "d/second": b"2", "d/edited": b"old", "d/kept": b"kept"})
    for key in ("d/first", "d/second"):
        served.back_up()
        served.delete(key)
    served.put({"d/edited": b"new"})
    served.back_up()
    output = served.get("d", status=1)
    assert "1 object (1 B) restored" in output
    assert " 1 already" in output
    assert " 1 not restored" in output
    assert "from backup 2" in output
    assert "pass --overwrite, which uses backup 3" in output
    assert "Earlier backups may have more" in output
    assert served.objects() == {"d/second": b"2", "d/edited": b"new", "d/kept": b"kept"}
    assert served.lines("get", "d/", status=1)[-1]["number"] == 1
    assert served.lines("get", "d/")[-1]["number"] == 3
    moment = served.lines("find", "d/first")[0]["backup_time"]
    served.get("d/", "--at", moment, "--overwrite")
    assert served.objects()["d/edited"] == b"old"
    assert "searches all backups" in served.get("d/first", "--number", 3, status=1)


def older_backups(output):
    """The counts of further and of different keys, by the number that the output advises."""
    notes = re.findall(r"has (\d+) additional keys? and (\d+) different keys?: .* --number (\d+)", output)
    return {int(number): (int(further), int(different)) for further, different, number in notes}


def test_overwrite_uses_the_newest_backup_and_names_older_ones(served):
    served.put({"d/a": b"a1", "d/b": b"b1", "d/scratch": b"scratch"})
    served.back_up()
    served.delete("d/scratch")
    edited = {"d/a": b"a2", "d/b": b"b2"}
    served.put(edited)
    served.back_up()
    for folder in ("d/", "d", ""):
        served.put({"d/a": b"junk"})
        output = served.get(folder, "--overwrite")
        assert served.objects() == edited
        assert older_backups(output) == {1: (1, 2)}
    assert older_backups(served.get("d/a", "--overwrite")) == {1: (0, 1)}
    *_, note, summary = served.lines("get", "d/", status=1)
    assert summary["number"] == 1
    assert summary["overwrite_number"] == 2
    assert re.search("newer backup 2 .* --number 2", note["message"])


@pytest.mark.full
def test_overwrite_with_the_number_of_the_newest_state_names_older_backups(served):
    for content in (b"1", b"2", b"3"):
        served.put({"d/a": content})
        served.back_up()
    served.delete("d/a")
    served.back_up()
    assert older_backups(served.get("d/", "--overwrite", "--number", 3)) == {2: (0, 1), 1: (0, 1)}
    assert not older_backups(served.get("d/", "--overwrite", "--number", 2))


@pytest.mark.full
@pytest.mark.parametrize(("old", "new"), [("rep", "rep/x"), ("rep/x", "rep")])
def test_overwrite_names_the_backup_from_before_a_change_between_key_and_folder(served, old, new):
    served.put({old: b"old", "rep.txt": b"similar"})
    served.back_up()
    served.delete(old, "rep.txt")
    served.put({new: b"new"})
    served.back_up()
    assert older_backups(served.get("rep", "--overwrite")) == {1: (1, 0)}
    assert not older_backups(served.get("rep/", "--overwrite"))


def test_undo_is_not_advised_for_a_key_that_exists(served):
    served.s3.put_bucket_versioning(Bucket=served.bucket, VersioningConfiguration={"Status": "Enabled"})
    served.put({"tax": b"old"})
    served.put({"tax": b"intact"})
    served.back_up()
    assert "bleepstore undo" not in served.get("tax", "--to", f"s3://{served.bucket}/copy/")


@pytest.mark.full
def test_overwrite_names_the_backup_before_a_mass_delete_among_many(served, monkeypatch):
    monkeypatch.setattr("bleepstore_backup.targets.retrieval.older_points.MAX_NAMED", 1)
    served.put({"d/a": b"a", "d/b": b"b"})
    served.back_up()
    served.put({"outside": b"of the folder"})
    served.back_up()
    served.delete("d/a", "d/b")
    for content in (b"3", b"4", b"5"):
        served.put({"d/log": content})
        served.back_up()
    served.delete("d/log")
    served.back_up()
    output = served.get("d/", "--overwrite")
    assert served.objects()["d/log"] == b"5"
    assert older_backups(output) == {4: (0, 1), 2: (2, 0)}
    assert "in 2 more backups:" in output
    change(served.point(4))
    assert "were not compared: 4." in served.get("d/", "--overwrite")
    change(served.point(5))
    assert "may have a newer state" in served.get("d/", "--overwrite", status=2)


def test_to_names_a_key_a_folder_or_a_bucket(served):
    served.put({"d/": b"", "d/e/a": b"a"})
    served.back_up()
    other = f"{served.bucket}-other"
    for source, place in (("d/e/a", "/key"), ("d/e/a", "/in/"), ("d/e/a", ""), ("d", "/folder"), ("d/", "")):
        served.get(source, "--to", f"s3://{other}{place}")
    assert [*served.objects(other)] == ["a", "e/a", "folder/", "folder/e/a", "in/a", "key"]
    assert "refused" in served.get("d/e/", "--to", f"s3://{other}/{'x' * 1023}", status=1)
    assert "not a valid bucket name" in served.get("d/", "--to", "s3://No_Bucket", status=2)


def test_unreadable_backup_is_never_skipped_silently(served):
    for content in (b"old", b"newer"):
        served.put({"a": content})
        served.back_up()
    served.delete("a")
    served.back_up()
    change(served.point(2))
    assert "pass --number 1" in served.get("a", status=2)
    assert not served.objects()
    state, finding, _ = served.lines("find", "a", status=1)
    assert state["number"] == 1
    assert finding["kind"] == "unreadable"
    served.get("a", "--number", 1)


@pytest.mark.full
def test_damaged_copy_is_named_with_the_backup_of_an_earlier_state(served):
    served.put({"a": b"old"})
    served.back_up()
    before = {*served.target.glob("blobs/*/*")}
    served.put({"a": blob_of("new")})
    served.back_up()
    served.delete("a")
    (blob,) = {*served.target.glob("blobs/*/*")} - before
    change(blob)
    output = served.get("a", status=1)
    assert "earlier state" in output
    assert "--number 1" in output
    assert not served.objects()


def test_damaged_object_is_replaced_by_the_same_state_of_an_earlier_backup(aging):
    aging.back_up()
    change(aging.data / "metadata.db", (aging.data / "metadata.db").read_bytes().index(FILES["photos/small"]))
    aging.later(1, status=1)
    assert re.search(r" 1  .* photos|  1  .*small", aging.run("backups", "find", "s3://photos/small"))
    output = aging.run("backups", "get", "s3://photos/small", aging.data, "--overwrite")
    assert "small is damaged in backup 2" in output
    assert "intact in 1" in output
    assert aging.objects(aging.data).items() >= FILES.items()


def test_older_version_and_snapshot_are_named_first_and_get_adds_a_version(served):
    served.s3.put_bucket_versioning(Bucket=served.bucket, VersioningConfiguration={"Status": "Enabled"})
    served.put({"d/a": b"a"})
    served.command("snapshot", "add", served.bucket, "monday", "--endpoint", served.server.url)
    served.back_up()
    assert "undo" not in served.get("d/a")
    served.delete("d/a")
    served.back_up()
    for note in served.lines("find", "d/")[:2]:
        undo = shlex.split(re.search("`(.*)`", note["message"])[1])[1:]
        assert "d/a" in served.command(*undo, "--endpoint", served.server.url)[0]
    first, second, *_ = served.get("d/a").splitlines()
    assert "as an older version" in first
    assert f"in the snapshot {served.bucket}@monday" in second
    versions = served.s3.list_object_versions(Bucket=served.bucket)
    assert len(versions["Versions"]) == 2
    assert len(versions["DeleteMarkers"]) == 1


@pytest.mark.full
def test_arguments_are_told_apart_by_their_form(aging):
    aging.back_up()
    for words in (("s3://photos/s",), ("photos/s", aging.url), (aging.data, "s3://photos/s", aging.url)):
        assert "small" in aging.run("backups", "find", *words)
    assert "specify the objects" in aging.run("backups", "get", aging.url, status=2)
    assert "is a snapshot" in aging.run("backups", "get", "s3://photos@monday/a", status=2)
    assert "1,024 bytes" in aging.run("backups", "find", f"s3://photos/{'x' * 1025}", aging.url, status=2)
    assert "there is no store" in aging.run("backups", "get", "s3://photos/small", status=2)


@pytest.mark.full
def test_plain_folder_is_refused_with_commands_that_do_the_job(aging):
    aging.run("backup", aging.data, folder := aging.folder / "plain")
    aging.delete("photos/small")
    output = aging.run("backups", "get", "s3://photos/small", aging.data, folder, status=2)
    for command in re.findall("`(.*?)`", output):
        aging.command(*shlex.split(command)[1:])
    assert aging.objects(aging.data) == FILES


@pytest.mark.parametrize("kind", ["url", "folder"])
def test_export_of_a_prefix_that_the_backup_lacks_exits_with_1(aging, kind):
    source = aging.url if kind == "url" else aging.folder / "plain"
    exported = aging.folder / "out"
    aging.run("backup", aging.data, source)
    for words in (("--prefix", "none"), ("--bucket", "photos/none")):
        assert "0 objects: 1 not found" in aging.run("export", source, exported, *words, status=1)
    assert not exported.exists()
    assert "does not exist" in aging.run("export", source, exported, "--bucket=none", status=2)
    aging.run("export", source, exported, "--prefix", "sm")
    assert "0 objects: clean" in aging.run("export", aging.data, exported, "--prefix", "none")
