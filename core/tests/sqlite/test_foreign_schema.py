"""The schema of a database from a backup is compared with that of the releases."""

import contextlib
import sqlite3

import pytest
from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite.foreign_schema import check_schema, drop_objects, foreign_objects
from bleepstore.sqlite.schema import FEATURE_LEVEL, open_writer

ENDLESS = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT i FROM n"


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    path = tmp_path_factory.mktemp("original") / "metadata.db"
    open_writer(path, durable=False, new_store_id=lambda: "store").close()
    return path.read_bytes()


@pytest.fixture
def database_after(original, tmp_path):
    """Returns a function that runs a script on a new database, and returns the path of this database."""

    def database_after(script):
        path = tmp_path / "metadata.db"
        path.write_bytes(original)
        with contextlib.closing(sqlite3.connect(path)) as database:
            database.executescript(f"PRAGMA synchronous = OFF; BEGIN; {script}; COMMIT")
        return path

    return database_after


def rewrite(name, old, new):
    """A script that replaces text in the stored definition of a table or an index."""
    statement = f"UPDATE sqlite_master SET sql = replace(sql, '{old}', '{new}') WHERE name = '{name}'"
    return f"PRAGMA writable_schema = ON; {statement}"


@pytest.mark.parametrize(
    ("script", "named"),
    [
        pytest.param(
            "CREATE TRIGGER t AFTER UPDATE ON state BEGIN DELETE FROM iam; END", "the trigger t", id="trigger"
        ),
        pytest.param(
            "CREATE TRIGGER state AFTER UPDATE ON state BEGIN SELECT 1; END",
            "a changed trigger state",
            id="trigger named like a table",
        ),
        pytest.param(f"CREATE VIEW v AS {ENDLESS}", "the view v", id="view"),
        pytest.param(
            f"DROP TABLE iam; CREATE VIEW IAM AS {ENDLESS}",
            "a changed view IAM",
            id="view instead of a table",
        ),
        pytest.param(
            "CREATE INDEX i ON current (zeroblob(size))", "the index i", id="index of an expression"
        ),
        pytest.param("CREATE INDEX i ON current (size) WHERE size > 1", "the index i", id="partial index"),
        pytest.param("CREATE UNIQUE INDEX i ON current (size)", "the index i", id="unique index"),
        pytest.param(
            "CREATE TABLE json_each (value)", "the table json_each", id="table named like a function"
        ),
        pytest.param("CREATE TABLE t (a CHECK (a > 1))", "the table t", id="check constraint"),
        pytest.param(
            "ALTER TABLE garbage ADD COLUMN more AS (zeroblob(seq))",
            "a changed table garbage",
            id="generated column",
        ),
        pytest.param(
            rewrite("garbage", "handle  TEXT", "handle TEXT DEFAULT (char(47))"),
            "a changed table garbage",
            id="computed default",
        ),
        pytest.param(
            rewrite("notes", "value  TEXT NOT NULL", "value TEXT"),
            "a changed table notes",
            id="missing constraint",
        ),
        pytest.param(
            rewrite("garbage_by_blob", "(blob)", "(upper(blob))"),
            "a changed index garbage_by_blob",
            id="changed index",
        ),
    ],
)
def test_schema_with_code_is_refused(database_after, script, named):
    path = database_after(script)

    with pytest.raises(MetadataFailed) as raised:
        check_schema(path)

    message = str(raised.value)
    assert message.startswith(f"{path}: ")
    assert f"has {named}," in message
    assert "bleepstore salvage" in message


@pytest.mark.parametrize(
    "script",
    [
        pytest.param(f"CREATE TABLE t (a TEXT DEFAULT '{'x' * 20_000}')", id="long statement"),
        pytest.param(
            "PRAGMA writable_schema = ON; INSERT INTO sqlite_master SELECT 'view', 'v' || i, 'v' || i, 0, "
            "'CREATE VIEW v' || i || ' AS SELECT 1' FROM "
            "(WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 5000) SELECT i FROM n)",
            id="many statements",
        ),
    ],
)
def test_huge_schema_is_refused(database_after, script):
    path = database_after(script)
    with pytest.raises(MetadataFailed, match="larger schema"):
        check_schema(path)


def test_column_of_a_later_release_is_accepted(database_after):
    path = database_after("ALTER TABLE events ADD COLUMN later INTEGER NOT NULL DEFAULT 0")
    assert check_schema(path) == ()


def test_damaged_schema_is_left_to_the_check_for_damage(database_after):
    path = database_after(rewrite("notes", "CREATE TABLE", "CREATE TABEL"))
    assert check_schema(path) == ()


@pytest.mark.parametrize(
    ("level", "left"),
    [
        pytest.param(FEATURE_LEVEL, 0, id="this release"),
        pytest.param(FEATURE_LEVEL + 1, 3, id="newer release"),
    ],
)
def test_plain_tables_and_indexes_are_dropped_unless_a_newer_release_needs_them(database_after, level, left):
    path = database_after(
        "CREATE TABLE later (id TEXT NOT NULL, n INTEGER, PRIMARY KEY (id, n DESC)) WITHOUT ROWID; "
        f"CREATE INDEX by_size ON current (size); ANALYZE state; UPDATE state SET feature_level = {level}; "
        "DROP TABLE IF EXISTS sqlite_stat4"
    )
    foreign = check_schema(path)
    assert [str(item) for item in foreign] == [
        "the table later",
        "the index by_size",
        "the table sqlite_stat1",
    ]
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as database:
        dropped = drop_objects(database, foreign)
        assert len(dropped) == 3 - left
        assert len(foreign_objects(database)) == left
