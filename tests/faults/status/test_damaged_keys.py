"""A damaged data key is found by each command, and never replaces the intact key of a backup."""

import json
import os
import re
import shlex
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest
from botocore.exceptions import ClientError

from tests.support.commands import run
from tests.support.encryption import content, key_file
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.status_client import problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.full

BODIES = {"large": content(100_000), "small": b"text"}


class Store(ServerProcess):
    """Commands get the root key only through :meth:`with_key`."""

    @property
    def folder(self):
        return self.directory / "backup"

    @property
    def database(self):
        return self.data / "metadata.db"

    def fill(self, bodies=BODIES):
        self.start().s3.create_bucket(Bucket="bucket")
        for key, body in bodies.items():
            self.s3.put_object(Bucket="bucket", Key=key, Body=body, ServerSideEncryption="AES256")

    def without_key(self, *arguments, status=0):
        """The last start has recorded the configuration, so the key is moved away."""
        key = self.directory / "root.key"
        away = self.directory / "away.key"
        has_key = key.exists() and key.rename(away)
        try:
            return run(*arguments, status=status)
        finally:
            if has_key:
                away.rename(key)

    def with_key(self, *arguments, status=0):
        environ = {"BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE": str(self.directory / "root.key")}
        return run(*arguments, status=status, environ=environ)

    def back_up(self, *options, status=0):
        return run("backup", self.data, self.folder, *options, status=status)

    def exported(self, folder):
        target = self.directory / os.urandom(4).hex()
        (self.with_key if (self.directory / "root.key").exists() else run)("export", folder, target)
        return {path.name: path.read_bytes() for path in (target / "bucket").iterdir()}


@pytest.fixture
def new_store(tmp_path):
    stores = []

    def new_store(*, has_root_key=True):
        settings = {"metadata": {"durability": "relaxed"}, "console": {"enabled": False}}
        if has_root_key:
            settings["encryption"] = {"root_key_file": str(key_file(tmp_path / "root.key"))}
        stores.append(Store(tmp_path, settings=settings))
        return stores[-1]

    yield new_store
    for store in stores:
        store.kill()


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    """The environment of release 0.4, which stores no checksums."""
    return environment_of("bc53116", tmp_path_factory.mktemp("code"))


def run_release(release, store, *arguments):
    key = store.directory / "root.key"
    environ = (
        environment() | release | ({"BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE": str(key)} if key.exists() else {})
    )
    line = [sys.executable, "-m", "bleepstore", *arguments]
    subprocess.run(line, env=environ, capture_output=True, check=True, timeout=PATIENCE)


def sql(database, statement, *values):
    with closing(sqlite3.connect(database)) as connection, connection:
        return connection.execute(statement, values).fetchall()


def forms(folder):
    return [wrapped for (wrapped,) in sql(folder / "metadata.db", "SELECT wrapped FROM keys ORDER BY seq")]


def flip(folder, at=-1):
    """Flip one bit of the oldest key."""
    good = forms(folder)[0]
    damaged = bytearray(good)
    damaged[at] ^= 1
    sql(folder / "metadata.db", "UPDATE keys SET wrapped = ? WHERE wrapped = ?", bytes(damaged), good)


def files_with(folder, form):
    return [path for path in folder.rglob("*") if path.is_file() and form in path.read_bytes()]


@pytest.mark.parametrize("has_root_key", [pytest.param(True, marks=pytest.mark.ci), False])
def test_damaged_key_is_found_and_the_backup_fixes_it(new_store, has_root_key):
    store = new_store(has_root_key=has_root_key)
    store.fill()
    store.back_up()
    good = forms(store.folder)
    assert store.stop() == 0
    flip(store.data)
    assert re.search("is damaged .*keeps its own", store.back_up("--verify", status=1))
    assert forms(store.folder) == good
    output = run("scrub", store.data, status=1)
    assert "damaged data key" in output
    assert f"restore {store.data} {store.folder} --missing" in output
    new = store.directory / "salvaged"
    assert "was taken from the backup" in run("salvage", store.data, new, "--backup", store.folder)
    assert forms(new) == good
    problem, failed_backup = problems(store.start())
    assert failed_backup["kind"] == "backup-failed"
    assert problem["kind"] == "damaged-key"
    assert "--missing" in problem["remedy"]
    with pytest.raises(ClientError):
        store.read("bucket", "small")
    assert "was restored" in run("restore", store.data, store.folder, "--missing")
    assert {key: store.read("bucket", key) for key in BODIES} == BODIES
    store.back_up()
    wait_until_resolved(store)


@pytest.mark.parametrize(("has_root_key", "at"), [(True, -1), (True, 0), (False, -1)])
@pytest.mark.parametrize("name", BODIES)
def test_damaged_key_of_a_release_is_found_without_a_checksum(new_store, release, has_root_key, at, name):
    store = new_store(has_root_key=has_root_key)
    bodies = {name: BODIES[name]}
    store.code = release
    store.fill(bodies)
    assert store.stop() == 0
    run_release(release, store, "backup", store.data, store.folder)
    good = forms(store.folder)
    flip(store.data, at)
    store.without_key("salvage", store.data, store.directory / "new", "--backup", store.folder, status=1)
    assert forms(store.directory / "new") == good
    store.without_key("backup", store.data, store.folder, status=1)
    assert forms(store.folder) == good
    store.code = {}
    wait_for_problem(store.start(), "damaged-key")
    wait_until_resolved(store, "root-key")
    (store.with_key if has_root_key else run)("restore", store.data, store.folder, "--missing")
    wait_until_resolved(store, "damaged-key")
    assert [problem["kind"] for problem in problems(store)] == ["backup-failed"]
    assert store.read("bucket", name) == bodies[name]


@pytest.mark.parametrize("has_checksums", [False, True])
def test_rotation_by_a_release_is_not_damage_and_the_last_release_restores(
    new_store, release, has_checksums, tmp_path
):
    last_release = environment_of(LAST_RELEASE, tmp_path / "last-release")
    store = new_store()
    store.code = last_release if has_checksums else release
    store.fill()
    assert store.stop() == 0
    store.without_key("backup", store.data, store.folder)
    (old,) = forms(store.folder)
    run_release(release, store, "key", "rotate", store.data)
    assert "has no checksum" in store.without_key("backup", store.data, store.folder, status=1)
    store.code = {}
    assert [problem["kind"] for problem in problems(store.start())] == ["backup-failed"]
    assert store.stop() == 0
    store.without_key("backup", store.data, store.folder)
    assert files_with(store.folder, old) == []
    run_release(last_release, store, "restore", store.directory / "new", store.folder)
    run_release(last_release, store, "export", store.directory / "new", store.directory / "out")
    assert (store.directory / "out" / "bucket" / "large").read_bytes() == BODIES["large"]
    flip(store.data)
    assert "is damaged in the store" in store.without_key("backup", store.data, store.folder, status=1)


@pytest.mark.parametrize("change", [pytest.param("rotation", marks=pytest.mark.ci), "wrapping"])
def test_old_form_is_in_no_file_of_the_backup_and_kept_states_stay_readable(new_store, change):
    store = new_store(has_root_key=change == "rotation")
    store.fill()
    store.back_up()
    (old,) = forms(store.folder)
    store.s3.delete_object(Bucket="bucket", Key="large")
    store.back_up()
    assert store.stop() == 0
    with closing(sqlite3.connect(store.database, isolation_level=None)) as database:
        database.executescript(  # as if the pages of the table had been split
            "PRAGMA secure_delete = OFF;"
            "CREATE TABLE t AS SELECT zeroblob(9000), wrapped FROM keys; DROP TABLE t"
        )
    key = store.directory / "root.key"
    run("key", "add" if change == "rotation" else "create", key)
    store.with_key("key", "rotate", store.data)
    assert old in store.database.read_bytes()
    store.without_key("backup", store.data, store.folder)
    assert files_with(store.folder, old) == []
    key.write_text(next(line for line in key.read_text().splitlines() if not line.startswith("#")))
    (state,) = store.folder.glob("earlier-*")
    assert store.exported(state) == BODIES


@pytest.mark.ci
def test_store_rolled_back_before_a_rotation_leaves_the_keys_of_the_kept_state(new_store):
    store = new_store()
    store.fill()
    assert store.stop() == 0
    store.with_key("key", "rotate", store.data)
    image = shutil.copytree(store.data, store.directory / "image")
    run("key", "add", store.directory / "root.key")
    store.with_key("key", "rotate", store.data)
    store.back_up()
    newer = forms(store.folder)
    assert "rolled back" in run("backup", image, store.folder)
    assert [forms(state) for state in store.folder.glob("earlier-*")] == [newer]


@pytest.mark.ci
@pytest.mark.parametrize("has_checksum", [True, False])
def test_damaged_unwrapped_key_is_not_wrapped_and_encrypts_nothing(new_store, has_checksum):
    store = new_store(has_root_key=False)
    store.fill()
    store.back_up()
    good = forms(store.folder)
    assert store.stop() == 0
    flip(store.data)
    if not has_checksum:
        sql(store.database, "DELETE FROM notes WHERE name GLOB 'key-checksum/*'")
    store = new_store()
    wait_for_problem(store.start(), "damaged-key")
    store.s3.put_object(Bucket="bucket", Key="later", Body=b"later")
    assert "was not rewrapped" in store.with_key("key", "rotate", store.data, status=1)
    store.back_up(status=1)
    assert forms(store.folder)[:1] == good
    run("restore", store.data, store.folder, "--missing")
    store.with_key("key", "rotate", store.data)
    store.back_up()
    assert store.exported(store.folder) == BODIES | {"later": b"later"}
    assert files_with(store.folder, good[0]) == []


def test_key_that_no_backup_has_is_a_problem_until_its_objects_are_gone(new_store):
    store = new_store()
    store.fill()
    assert store.stop() == 0
    flip(store.data)
    assert len(json.loads(store.back_up("--json", status=1))["damaged_keys"]) == 1
    assert "is damaged in the backup" in run("restore", store.directory / "new", store.folder, status=1)
    assert "damaged data key" in run("scrub", store.folder, status=1)
    assert "No loss" not in run("salvage", store.data, store.directory / "salvaged", status=1)
    assert "no intact copy" in run("restore", store.data, store.folder, "--missing", status=1)
    wait_for_problem(store.start(), "damaged-key")
    store.with_key("key", "rotate", store.data, "--force", status=1)
    store.s3.put_object(Bucket="bucket", Key="large", Body=b"again")
    run("scrub", store.data, "--quick", status=1)
    store.s3.delete_object(Bucket="bucket", Key="small")
    run("scrub", store.data, "--quick")
    wait_until_resolved(store, "damaged-key")
    store.back_up()
    wait_until_resolved(store)


def test_damaged_key_of_the_backup_is_replaced_and_a_damaged_checksum_is_no_fault(new_store):
    store = new_store()
    store.fill()
    store.back_up()
    flip(store.folder)
    store.back_up()
    assert forms(store.folder) == forms(store.data)
    assert store.stop() == 0
    sql(store.database, "UPDATE notes SET value = 'x' WHERE name GLOB 'key-checksum/*'")
    store.without_key("backup", store.data, store.folder)
    assert problems(store.start()) == []


def test_key_with_a_damaged_id_is_kept_by_the_backup_and_salvaged(new_store):
    store = new_store()
    store.fill()
    store.back_up()
    assert store.stop() == 0
    sql(store.database, "UPDATE keys SET id = 'x' || substr(id, 2)")
    assert re.search("is missing .*keeps its own", store.back_up(status=1))
    assert store.exported(store.folder) == BODIES
    run("scrub", store.folder)
    run("salvage", store.data, store.directory / "new", "--backup", store.folder)
    assert store.exported(store.directory / "new") == BODIES
    store.start()
    wait_for(lambda: any("salvage" in one["remedy"] for one in problems(store, "damaged-key")), "the problem")


def test_printed_restore_of_a_key_runs_if_database_and_objects_are_apart(new_store, tmp_path):
    store = new_store(has_root_key=False)
    store.fill()
    assert store.stop() == 0
    objects = (store.data / "objects").rename(tmp_path / "objects")
    config = tmp_path / "apart.yaml"
    places = {
        "metadata": {"sqlite": {"path": str(store.database)}},
        "storage": {"local": {"root_dir": str(objects)}},
    }
    config.write_text(json.dumps(places))
    run("backup", store.folder, "--config", config)
    flip(store.data)
    _, *words = shlex.split(run("backup", store.folder, "--config", config, status=1).split("`")[1])
    assert "was restored" in run(*words)
