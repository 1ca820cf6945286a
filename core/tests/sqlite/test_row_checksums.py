"""A damaged row is neither used nor changed, and the error names the command that helps."""

import asyncio
import contextlib
import sqlite3
from pathlib import Path
from typing import Any

import pytest
from bleepstore.app import create_app
from bleepstore.client import AsgiTransport, Client, ClientError
from bleepstore.metadata import MetadataDamaged
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.problems import Problems
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, MetadataSettings, Settings
from bleepstore.testing.metadata import Store

from core.tests.sqlite.engine_store import store_of

pytestmark = pytest.mark.anyio

SALVAGE = "bleepstore salvage"


def execute(folder: Path, statement: str) -> list[Any]:
    """A change by this connection gets no checksum, like a flipped bit."""
    with contextlib.closing(sqlite3.connect(folder / "metadata.db")) as database, database:
        return database.execute(statement).fetchall()


@pytest.mark.parametrize(
    "damage",
    [
        pytest.param(
            "UPDATE current SET modified = modified + 1 WHERE key = CAST('bad' AS BLOB)", id="changed row"
        ),
        pytest.param("DELETE FROM current WHERE key = CAST('bad' AS BLOB)", id="lost row"),
        pytest.param("DELETE FROM current_seals WHERE key = CAST('bad' AS BLOB)", id="lost checksum"),
    ],
)
async def test_no_worker_can_overwrite_delete_copy_or_rename_a_damaged_row(
    start_engine: Any, tmp_path: Path, damage: str
) -> None:
    writer = store_of(await start_engine())
    worker = store_of(await start_engine())
    bucket = await writer.make_bucket()
    bad = await writer.new_object(bucket, "bad")
    good = await writer.new_object(bucket, "good")
    execute(tmp_path, damage)
    rows = execute(tmp_path, "SELECT * FROM current")

    for store in (writer, worker):
        *errors, was_deleted = await asyncio.gather(
            store.find(bucket, "bad"),
            store.put(bucket, "bad"),
            store.delete(bucket, "bad"),
            store.copy(bucket, "new", bad),
            store.copy(bucket, "bad", good),
            store.apply(RenameObject, bucket=bucket.id, key="new", source="bad", seq=bad.seq),
            store.apply(RenameObject, bucket=bucket.id, key="bad", source="good", seq=good.seq),
            store.delete(bucket, "absent"),  # it is in the same transaction
            return_exceptions=True,
        )
        assert [type(error) for error in errors] == [MetadataDamaged] * 7
        for error in errors:
            assert SALVAGE in str(error)
        assert was_deleted is False

    assert execute(tmp_path, "SELECT * FROM current") == rows
    assert execute(tmp_path, "SELECT * FROM garbage") == []


@pytest.mark.parametrize("operation", [Store.find, Store.put])
async def test_request_for_a_damaged_row_records_the_problem(
    start_engine: Any, tmp_path: Path, operation: Any
) -> None:
    store = store_of(await start_engine())
    bucket = await store.make_bucket()
    await store.put(bucket, "key")
    execute(tmp_path, "UPDATE current SET size = size + 1")
    with pytest.raises(MetadataDamaged):
        await operation(store, bucket, "key")
    assert Problems(tmp_path).recorded("damaged-metadata")


@contextlib.asynccontextmanager
async def serving(folder: Path) -> Any:
    auth = AuthSettings(access_key="test", secret_key=Secret("test"), key_file=folder / "key")
    app = create_app(
        Settings(auth=auth, metadata=MetadataSettings(durability="relaxed")), data=folder / "data"
    )
    async with app.lifespan():
        yield Client(AsgiTransport(app), "test", Secret("test"))


@pytest.mark.ci
async def test_delete_objects_reports_only_the_damaged_key(tmp_path: Path) -> None:
    async with serving(tmp_path) as client:
        await client.create_bucket("box")
        for key in "abc":
            await client.document("PUT", f"/box/{key}", body=b"data")
        execute(tmp_path / "data", "UPDATE current SET size = 5 WHERE key = CAST('b' AS BLOB)")
        body = "".join(f"<Object><Key>{key}</Key></Object>" for key in "abc")
        result = await client.document("POST", "/box", {"delete": ""}, f"<Delete>{body}</Delete>".encode())

    assert [key.text for key in result.iterfind("{*}Deleted/{*}Key")] == ["a", "c"]
    (error,) = result.findall("{*}Error")
    assert error.findtext("{*}Key") == "b"
    assert error.findtext("{*}Code") == "InternalError"
    assert "bleepstore status" in error.findtext("{*}Message")


@pytest.mark.ci
async def test_server_starts_with_a_damaged_user_and_each_api_names_the_next_step(tmp_path: Path) -> None:
    async with serving(tmp_path) as client:
        await client.create_bucket("box")
        await client.iam("CreateUser", UserName="ann")
        key = await client.iam("CreateAccessKey", UserName="ann")
    access_key = key.findtext(".//{*}AccessKeyId")
    secret_key = key.findtext(".//{*}SecretAccessKey")
    execute(tmp_path / "data", "UPDATE iam SET seq = seq + 1 WHERE name = 'user/ann'")

    async with serving(tmp_path) as client:
        await client.document("GET", "/box")
        user = Client(client.transport, access_key, Secret(secret_key))
        errors = await asyncio.gather(
            user.document("GET", "/box/key"),
            user.admin("GET", "own-folders"),
            user.sts("GetCallerIdentity"),
            client.iam("GetUser", UserName="ann"),
            client.iam("DeleteUser", UserName="ann"),
            return_exceptions=True,
        )

    for error in errors:
        assert isinstance(error, ClientError)
        assert error.status == 500
        assert SALVAGE in error.message or "bleepstore status" in error.message
