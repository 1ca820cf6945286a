"""What ``import --delete`` removes, what it keeps, and what ``--verify`` says about both."""

import json
import os
import shutil

import pytest
from bleepstore.metadata.commands import CommitObject, Content, PutObjectDocument
from bleepstore_transfer import import_pass
from bleepstore_transfer.copy_records import FILE

LAST_PASS = ("--overwrite", "--delete", "--verify")


@pytest.fixture
def tree(tmp_path, place):
    """A folder with three files, which the store has imported."""
    root = tmp_path / "tree"
    for name in ("kept", "gone", "sub/file"):
        (root / "docs" / name).parent.mkdir(parents=True, exist_ok=True)
        (root / "docs" / name).write_bytes(name.encode())
    assert place.run("import", root).code == 0
    return root


def test_last_pass_deletes_what_the_source_has_deleted(place, tree):
    (tree / "docs/gone").unlink()
    proof = place.run("import", tree, "--overwrite", "--verify")
    assert proof.code == 1
    assert proof.lines[0] == "extra docs/gone: the source no longer has it: --delete removes it"
    assert proof.lines[-1] == "source and copy differ: 1 extra"

    planned = place.run("import", tree, *LAST_PASS, "--dry-run")
    assert planned.lines[0].startswith("to delete docs/gone: ")
    assert (planned.code, planned.lines[-1]) == (1, "source and copy differ: 1 to delete")
    assert "gone" in place.keys("docs")

    last = place.run("import", tree, *LAST_PASS, "--json")
    summary = json.loads(last.lines[-1])
    assert last.code == 0
    assert (summary["identical"], summary["verified_objects"], summary["verified_bytes"]) == (True, 2, 12)
    assert place.keys("docs") == ["kept", "sub/file"]


def write_again(place, tree):
    row = place.row("docs", "gone")

    async def write(services):
        if services.storage.capabilities.shared:
            place.upstream.put("docs", "gone", b"mine")  # behind the gateway
            return
        content = Content(size=row.size, blob=services.new_id(), data=row.data)
        fields = {"bucket": row.bucket, "key": row.key, "etag": row.etag, "properties": row.properties}
        await services.metadata.apply(CommitObject(**services.stamp(), content=content, **fields))

    place.do(write)


def tag(place, tree):
    row = place.row("docs", "gone")
    fields = {"bucket": row.bucket, "key": row.key, "version": None, "name": "tags", "body": b"keep=yes"}
    place.do(lambda services: services.metadata.apply(PutObjectDocument(**services.stamp(), **fields)))


def lose_record(place, tree):
    (place.folder / FILE).unlink()
    assert place.run("import", tree, "--verify").code == 0  # this finds the copies, but has not made them


def damage_record(place, tree):
    (place.folder / FILE).write_bytes(b"not a database" * 1000)


def import_from_elsewhere(place, tree):
    other = tree.with_name("other") / "docs"
    other.mkdir(parents=True)
    (other / "gone").write_bytes(b"from another source")
    assert place.run("import", other.parent, "--overwrite").code == 0


@pytest.mark.parametrize("change", [write_again, tag, lose_record, damage_record, import_from_elsewhere])
def test_delete_keeps_what_is_not_an_unchanged_copy(place, tree, change):
    change(place, tree)
    (tree / "docs/gone").unlink()
    ran = place.run("import", tree, *LAST_PASS)
    assert ran.lines[0].startswith("extra docs/gone: the source does not have it, but ")
    assert (ran.code, ran.lines[-1]) == (1, "source and copy differ: 1 extra")
    assert "gone" in place.keys("docs")


def test_delete_keeps_the_copies_of_another_source(place, tree):
    other = tree.with_name("other")
    shutil.copytree(tree, other)
    (other / "docs/gone").unlink()
    assert place.run("import", other, *LAST_PASS).code == 1
    assert "gone" in place.keys("docs")


@pytest.mark.parametrize("is_recreated", [False, True])
def test_delete_keeps_everything_if_the_source_is_empty(place, tree, is_recreated):
    shutil.rmtree(tree / "docs")
    if is_recreated:
        (tree / "docs").mkdir()
    assert place.run("import", tree, *LAST_PASS).lines[-1].startswith("source and copy differ: 3 extra")
    assert len(place.keys("docs")) == 3


def test_delete_stays_within_the_prefix(place, tree):
    (tree / "docs/gone").unlink()
    shutil.rmtree(tree / "docs/sub")
    assert place.run("import", tree, *LAST_PASS, "--prefix", "sub/").code == 0
    assert place.keys("docs") == ["gone", "kept"]


def test_delete_keeps_the_files_of_an_unmounted_disk(place, tree, monkeypatch):
    (tree / "docs/disk").mkdir()
    (tree / "docs/disk/file").write_bytes(b"data")
    with monkeypatch.context() as mounted:
        mounted.setattr(os.path, "ismount", lambda path: path.name in ("disk", ""))
        place.run("import", tree)
    (tree / "docs/disk/file").unlink()
    assert "may not be mounted" in place.run("import", tree, *LAST_PASS).out
    assert "disk/file" in place.keys("docs")


def test_delete_keeps_a_file_that_became_a_link(place, tree):
    (tree / "docs/gone").unlink()
    (tree / "docs/gone").symlink_to("kept")
    assert "absence cannot be confirmed" in place.run("import", tree, *LAST_PASS).out
    assert "gone" in place.keys("docs")


@pytest.mark.parametrize("has_record", [True, False])
def test_new_bytes_with_the_old_size_and_date_are_copied(place, tree, has_record):
    file = tree / "docs/kept"
    before = file.stat()
    while file.stat().st_ctime_ns == before.st_ctime_ns:
        file.write_bytes(b"KEPT")
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    if not has_record:
        (place.folder / FILE).unlink()
    assert place.run("import", tree, "--verify").lines[-1] == "source and copy differ: 1 changed"
    assert place.run("import", tree, *LAST_PASS).code == 0
    assert place.data("docs", "kept") == b"KEPT"


def test_verify_reads_each_copy_once(place, tree):
    def bytes_read():
        return json.loads(place.run("import", tree, "--verify", "--json").lines[-1])["bytes_read"]

    assert [bytes_read(), bytes_read()] == [16, 0]


def test_damaged_copy_is_reported_and_then_replaced(make_place, tmp_path):
    place = make_place("local", "local")
    file = tmp_path / "large/docs/file"
    file.parent.mkdir(parents=True)
    file.write_bytes(b"x" * 300_000)
    place.run("import", tmp_path / "large", "--verify")
    blob = max(
        (path for path in (place.folder / "objects").rglob("*") if path.is_file()), key=os.path.getsize
    )
    blob.write_bytes(blob.read_bytes().replace(b"xxxx", b"xyxx", 1))
    assert place.run("export", tmp_path / "out").code == 1  # now the store knows the damage

    assert (
        place.run("import", tmp_path / "large", "--verify").lines[-1] == "source and copy differ: 1 damaged"
    )
    assert place.run("import", tmp_path / "large", *LAST_PASS).code == 0
    assert place.data("docs", "file") == file.read_bytes()


@pytest.mark.parametrize("words", [[], ["s3://docs", "--replica"]])
def test_delete_is_refused_where_it_would_do_nothing(cloud, words):
    ran = cloud.run("import", *words, "--delete")
    assert (ran.code, "--delete" in ran.err) == (2, True)


def test_delete_knows_a_copy_whose_import_was_killed(make_place, tmp_path, monkeypatch):
    def die(*_):
        raise MemoryError

    place = make_place("local", "local")
    folder = tmp_path / "killed/docs"
    folder.mkdir(parents=True)
    (folder / "gone").write_bytes(b"data")
    with monkeypatch.context() as killed:
        killed.setattr(import_pass, "state_of", die)  # right after the commit
        with pytest.raises(MemoryError):
            place.run("import", folder.parent)
    assert place.keys("docs") == ["gone"]
    (folder / "gone").rename(folder / "new")
    assert place.run("import", folder.parent, *LAST_PASS).code == 0
    assert place.keys("docs") == ["new"]


def test_skipped_files_are_named_only_within_the_prefix(place, tree):
    (tree / "docs/.bleepstore-notes").write_bytes(b"mine")
    (tree / "docs/link").symlink_to("kept")
    assert place.run("import", tree, "--verify").lines[-1] == "source and copy differ: 2 unusable"
    assert place.run("import", tree, "--verify", "--prefix", "sub/").code == 0


def test_export_keeps_its_metadata_until_a_file_is_edited(place, tree, make_place, tmp_path):
    other = make_place("other", "local")
    out = tmp_path / "out"
    place.run("export", out)
    other.run("import", out)
    tag(place, tree)
    place.run("export", out)
    assert other.run("import", out, *LAST_PASS).code == 0
    assert other.row("docs", "gone").properties.tags == b"keep=yes"

    os.utime(out / "docs/gone")  # as `cp -r` does
    third = make_place("third", "local")
    assert third.run("import", out, "--verify").code == 0
    assert third.row("docs", "gone").properties.tags == b"keep=yes"

    (out / "docs/gone").write_bytes(b"GONE")
    assert third.run("import", out, *LAST_PASS).lines[-1] == "source and copy differ: 1 incomplete"
    assert third.data("docs", "gone") == b"GONE"
