"""Who owns what after the access keys of a configuration have changed, and in a store of an older version.

``stores/schema-2.tar.xz`` was written by the last version that made every account's id of its access key.
Its accounts were ``founder`` (the first), ``alice``, and ``carol`` with ``user_id: the-carol``; each has
a bucket.
"""

import asyncio
import contextlib
import logging
import sqlite3
from collections.abc import AsyncIterator, Mapping
from pathlib import Path

import httpx
import pytest
from bleepstore.app import App, create_app
from bleepstore.app.application import StartFailed, open_store
from bleepstore.app.plugins.discovery import discover
from bleepstore.auth.signatures.presign import presign
from bleepstore.auth.users.account_ids import fill_account_ids
from bleepstore.auth.users.accounts import canonical_id
from bleepstore.cli.main import main
from bleepstore.exchange import Services
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, MetadataSettings, Settings, UpkeepSettings, UserSettings
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.sqlite.plugin import SqliteSettings
from bleepstore_backend_local.plugin import LocalSettings

from tests.support.releases.archives import unpack

pytestmark = pytest.mark.anyio

SECRET = Secret("secret")
FOUNDER = canonical_id("founder")
ALICE = canonical_id("alice")


def accounts(
    first: str, *users: str, user_id: str = "", ids: Mapping[str, str] | None = None
) -> AuthSettings:
    """The first account and others by access key; ``ids``: the ``user_id`` of some of the others."""
    others = tuple(
        UserSettings(access_key=user, secret_key=SECRET, user_id=(ids or {}).get(user, "")) for user in users
    )
    return AuthSettings(access_key=first, secret_key=SECRET, user_id=user_id, users=others)


def settings(folder: Path, auth: AuthSettings, **more: object) -> Settings:
    sections = {
        "metadata.sqlite": SqliteSettings(path=folder / "metadata.db"),
        "storage.local": LocalSettings(root_dir=folder / "objects"),
    }
    metadata = MetadataSettings(durability="relaxed")
    upkeep = UpkeepSettings(upload_expiry_days=36500)  # the old store has uploads of more than a week ago
    return Settings(auth=auth, sections=sections, metadata=metadata, upkeep=upkeep, **more)  # type: ignore[arg-type]


class Client:
    """Requests to an application, each signed by one of its accounts."""

    def __init__(self, app: App) -> None:
        self.services = app.services
        self._http = httpx.AsyncClient(transport=httpx.ASGITransport(app=app), base_url="http://s3")

    async def get(self, access_key: str, bucket: str, key: str) -> tuple[int, bytes]:
        reply = await self._http.get(presign("GET", bucket, key, access_key=access_key, **_SIGNED))
        return reply.status_code, reply.content if reply.status_code == 200 else b""

    async def put(
        self, access_key: str, bucket: str, key: str, query: Mapping[str, str] | None = None
    ) -> int:
        url = presign("PUT", bucket, key, access_key=access_key, query=query, **_SIGNED)
        return (await self._http.put(url, content=key.encode())).status_code

    async def complete(
        self, access_key: str, bucket: str, key: str, upload: str, parts: str
    ) -> tuple[int, str]:
        url = presign("POST", bucket, key, access_key=access_key, query={"uploadId": upload}, **_SIGNED)
        body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>"
        reply = await self._http.post(url, content=body.encode())
        return reply.status_code, reply.text

    async def buckets(self, access_key: str) -> list[str]:
        """The buckets that ListBuckets returns."""
        return await buckets_of(self.services, access_key)


_SIGNED = {"secret_key": SECRET, "endpoint": "http://s3"}


async def buckets_of(services: Services, access_key: str) -> list[str]:
    found = services.accounts.credentials(access_key)
    assert found is not None
    page = await services.metadata.list_buckets(found[0].id, prefix="", after="", limit=100)
    return [bucket.name for bucket in page.entries if not isinstance(bucket, str)]


@contextlib.asynccontextmanager
async def serving(folder: Path, auth: AuthSettings, **more: object) -> AsyncIterator[Client]:
    app = create_app(settings(folder, auth, **more))
    await app.start()
    try:
        yield Client(app)
    finally:
        await app.stop()


async def refusal(folder: Path, auth: AuthSettings) -> str:
    with pytest.raises(StartFailed) as caught:
        await create_app(settings(folder, auth)).start()
    return str(caught.value)


@pytest.fixture
def old(tmp_path: Path) -> Path:
    """A store as the version before left it."""
    return unpack(Path(__file__).parent / "stores" / "schema-2.tar.xz", tmp_path)


def warned(caplog: pytest.LogCaptureFixture) -> list[str]:
    """Lines logged as warnings or worse, but for those about requests that are refused on purpose."""
    worse = [record for record in caplog.records if record.levelno >= logging.WARNING]
    return [record.getMessage() for record in worse if record.name != "bleepstore.auth"]


# --- a store that began with this version -----------------------------------------------------------


async def test_first_account_keeps_its_buckets_and_objects_whatever_key_it_signs_with(tmp_path):
    async with serving(tmp_path, accounts("founder"), buckets=("ledger",)) as client:
        assert await client.put("founder", "ledger", "key") == 200
        first = client.services.accounts.first.id
    for access_key in ("team", "another", "founder"):
        async with serving(tmp_path, accounts(access_key)) as client:
            assert client.services.accounts.first.id == first == FOUNDER
            assert await client.buckets(access_key) == ["ledger"]
            assert await client.get(access_key, "ledger", "key") == (200, b"key")


async def test_former_first_key_among_the_users_is_another_account(tmp_path):
    async with serving(tmp_path, accounts("founder"), buckets=("ledger",)) as client:
        assert await client.put("founder", "ledger", "key") == 200
    async with serving(tmp_path, accounts("team", "founder", "alice")) as client:
        assert await client.buckets("founder") == []
        assert await client.get("founder", "ledger", "key") == (403, b"")
        assert await client.get("team", "ledger", "key") == (200, b"key")
        assert client.services.accounts.credentials("alice")[0].id == ALICE
        demoted = client.services.accounts.credentials("founder")[0].id
    async with serving(tmp_path, accounts("team", "founder")) as client:
        assert client.services.accounts.credentials("founder")[0].id == demoted not in (FOUNDER, ALICE)


async def test_two_accounts_that_swap_their_keys_swap_no_buckets_of_the_first(tmp_path, caplog):
    async with serving(tmp_path, accounts("founder", "alice"), buckets=("ledger",)) as client:
        assert await client.put("founder", "ledger", "key") == 200
    async with serving(tmp_path, accounts("alice", "founder")) as client:
        assert await client.buckets("alice") == ["ledger"]
        assert await client.buckets("founder") == []
    async with serving(tmp_path, accounts("alice", "founder", ids={"founder": ALICE})) as client:
        assert client.services.accounts.credentials("founder")[0].id == ALICE
        assert client.services.accounts.first.id == FOUNDER
    assert warned(caplog) == []


async def test_configured_user_id_wins_and_leaves_the_kept_one_as_it_is(tmp_path, caplog):
    async with serving(tmp_path, accounts("founder"), buckets=("ledger",)):
        pass
    async with serving(tmp_path, accounts("team", "founder", user_id="me"), buckets=("mine",)) as client:
        assert await client.buckets("team") == ["mine"]
        assert await client.buckets("founder") == []
    (line,) = warned(caplog)
    assert f"ledger (user_id: {FOUNDER})" in line
    async with serving(tmp_path, accounts("team")) as client:
        assert await client.buckets("team") == ["ledger"]


async def test_store_that_began_with_a_user_id_keeps_it(tmp_path):
    async with serving(tmp_path, accounts("founder", user_id="me"), buckets=("mine",)):
        pass
    async with serving(tmp_path, accounts("team")) as client:
        assert await client.buckets("team") == ["mine"]


async def test_user_with_the_id_of_the_first_account_is_refused(tmp_path):
    async with serving(tmp_path, accounts("founder")):
        pass
    message = await refusal(tmp_path, accounts("team", "alice", "bob", ids={"bob": FOUNDER}))
    assert message.startswith(f"auth.users[1].user_id: {FOUNDER} ")
    assert "root account" in message


async def test_commands_see_the_account_that_the_server_sees(tmp_path):
    async with serving(tmp_path, accounts("founder")):
        pass
    async with open_store(settings(tmp_path, accounts("team")), discover()) as services:
        assert services.accounts.first.id == FOUNDER


# --- a store of the version before ------------------------------------------------------------------


async def test_old_store_keeps_owners_objects_and_grants(old, caplog):
    async with serving(old, accounts("founder", "alice", "carol", ids={"carol": "the-carol"})) as client:
        found = {name: await client.buckets(name) for name in ("founder", "alice", "carol")}
        assert found == {"founder": ["ledger"], "alice": ["pictures"], "carol": ["notes"]}
        assert await client.get("founder", "ledger", "small") == (200, b"small")
        assert await client.get("founder", "ledger", "large") == (200, b"large " * 20_000)
        assert await client.get("founder", "ledger", "copy") == (200, b"large " * 20_000)
        assert await client.get("founder", "ledger", "parts") == (200, bytes(5 * 1024 * 1024) + b"tail")
        assert await client.get("founder", "pictures", "for-founder") == (200, b"for founder")
        assert await client.get("carol", "pictures", "private") == (403, b"")
        assert await client.get("alice", "ledger", "for-alice") == (200, b"for alice")
        assert await client.get("alice", "ledger", "inbox/of-alice") == (200, b"of alice")
        assert await client.get("alice", "ledger", "small") == (403, b"")
        assert await client.get("carol", "notes", "note") == (200, b"note")
        assert await client.put("alice", "ledger", "inbox/new") == 200
    assert warned(caplog) == []


async def test_command_without_the_servers_configuration_decides_nothing(old):
    """Who runs ``bleepstore scrub DIR`` in a shell has not the keys that the server is given."""
    async with open_store(settings(old, AuthSettings()), discover(())):
        pass
    async with serving(old, accounts("founder", "alice")) as client:
        assert await client.buckets("founder") == ["ledger"]


async def test_finished_upload_of_an_old_store_answers_again(old):
    """The reply is the result of the completion, which the older version encoded."""
    async with serving(old, accounts("founder")) as client:
        _, found = await client.services.metadata.object("ledger", "parts")
        with contextlib.closing(sqlite3.connect(old / "metadata.db")) as db:
            (upload,) = db.execute("SELECT id FROM uploads WHERE completed IS NOT NULL").fetchone()
        parts = await client.services.metadata.parts(found.segments)
        body = "".join(
            f"<Part><PartNumber>{part.number}</PartNumber><ETag>{part.etag}</ETag></Part>" for part in parts
        )
        status, answer = await client.complete("founder", "ledger", "parts", upload, body)
        assert status == 200, answer
        assert found.etag in answer, answer
        status, answer = await client.complete("founder", "ledger", "parts", upload, "")
        assert status == 400, answer


async def test_unfinished_upload_of_an_old_store_goes_on_under_another_access_key(old):
    async with serving(old, accounts("team", "alice", "carol", ids={"carol": "the-carol"})) as client:
        metadata = client.services.metadata
        bucket = await metadata.bucket("ledger")
        page = await metadata.list_uploads(bucket.id, prefix="", delimiter="", after=("", ""), limit=10)
        (upload,) = page.entries
        assert [part.number for part in await metadata.parts(upload.segments)] == [1, 2]
        query = {"uploadId": upload.id, "partNumber": "3"}
        assert await client.put("team", "ledger", "unfinished", query) == 200
        assert await client.put("alice", "ledger", "unfinished", query) == 403


@pytest.mark.full
def test_old_store_is_scrubbed_clean(old, monkeypatch, capsys):
    monkeypatch.setenv("MINIO_ROOT_USER", "team")
    monkeypatch.setenv("MINIO_ROOT_PASSWORD", "secret")
    assert main(["scrub", str(old)]) == 0
    assert capsys.readouterr().out


@pytest.mark.full
@pytest.mark.parametrize(
    ("auth", "first", "buckets"),
    [
        # Its hash owns a bucket.
        (accounts("founder"), FOUNDER, ["ledger"]),
        (accounts("alice", "founder"), ALICE, ["pictures"]),
        # One owner is no configured account: the access key was changed.
        (accounts("team", "alice", "carol", ids={"carol": "the-carol"}), FOUNDER, ["ledger"]),
        (accounts("team", "alice", "founder"), "the-carol", ["notes"]),
        # Several are not: nobody can tell which of them it was.
        (accounts("team", "alice"), canonical_id("team"), []),
        # All are configured, the former first one among the users.
        (accounts("team", "founder", "alice", "carol", ids={"carol": "the-carol"}), canonical_id("team"), []),
        (accounts("team", "alice", user_id=FOUNDER), FOUNDER, ["ledger"]),
    ],
)
async def test_first_start_on_an_old_store_finds_the_first_account(old, auth, first, buckets):
    async with serving(old, auth) as client:
        assert client.services.accounts.first.id == first
        assert await client.buckets(auth.access_key) == buckets
    async with serving(old, accounts("later")) as client:
        assert client.services.accounts.first.id == first


@pytest.mark.full
async def test_buckets_without_an_account_are_named_with_the_id_that_brings_them_back(old, caplog):
    async with serving(old, accounts("team", "alice")):
        pass
    (line,) = warned(caplog)
    assert f"ledger (user_id: {FOUNDER})" in line
    assert "notes (user_id: the-carol)" in line
    assert "pictures" not in line
    async with serving(
        old, accounts("team", "alice", "bob", user_id=FOUNDER, ids={"bob": "the-carol"})
    ) as client:
        assert await client.buckets("team") == ["ledger"]
        assert await client.buckets("bob") == ["notes"]
    assert warned(caplog) == [line]


async def test_processes_of_one_server_agree_on_the_first_account(old):
    """They agree even if they were started with different keys, as while a configuration is rolled out."""
    engines = [SqliteEngine(old / "metadata.db", token="one") for _ in range(2)]
    for engine in engines:
        await engine.start()
    try:
        found = await asyncio.gather(
            *(
                fill_account_ids(accounts(key), engine, new_id=lambda: "0" * 32, clock=lambda: 0)
                for key, engine in zip(("founder", "alice"), engines, strict=True)
            )
        )
        assert len({auth.user_id for auth in found}) == 1
    finally:
        for engine in reversed(engines):
            await engine.stop()
