"""Users in the metadata: a missing key file, and records for older and newer releases."""

import json
import logging
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from bleepstore.app import create_app
from bleepstore.auth.users.iam_records import (
    KeyRecord,
    Named,
    PolicyRecord,
    UserRecord,
    VersionRecord,
    key_document,
)
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.settings import MetadataSettings, Settings

pytestmark = pytest.mark.anyio


async def test_server_without_the_key_file_names_the_users_who_cannot_sign(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    app = create_app(Settings(metadata=MetadataSettings(durability="relaxed")), data=tmp_path / "data")
    await app.start()
    _, made_from = app.services.users.new_secret("AKIA1", "salt")
    keys_by_user = {
        "alice": [KeyRecord(id="AKIA-alice", created=1, salt="salt", made_from=made_from)],
        "bob": [KeyRecord(id="AKIA-bob", created=1, salt="salt", made_from=made_from)],
        "carol": [],
    }
    for name, keys in keys_by_user.items():
        user = UserRecord(name=name, id=name, created=1, keys=keys)
        documents = {f"user/{name}": user.dump(), key_document(f"AKIA-{name}"): name.encode()}
        await app.services.metadata.apply(PutIamDocuments(id=name, at=1, documents=documents, unchanged={}))
    await app.stop()

    (tmp_path / "data.key").rename(tmp_path / "elsewhere")
    caplog.set_level(logging.WARNING, "bleepstore")
    app = create_app(Settings(metadata=MetadataSettings(durability="relaxed")), data=tmp_path / "data")
    await app.start()
    try:
        (line,) = [record.message for record in caplog.records if "auth.key_file" in record.message]
        assert "cannot sign" in line
        assert ": alice, bob." in line
        assert "carol" not in line
        assert await app.services.users.credentials("AKIA-alice") is None

        (tmp_path / "elsewhere").rename(tmp_path / "data.key")
        assert await app.services.users.credentials("AKIA-alice") is not None
    finally:
        await app.stop()


def test_user_with_a_boundary_is_readable_by_older_releases_which_refuse_its_requests() -> None:
    user = UserRecord(name="alice", id="1", created=1, attached=["arn:a"], boundary="arn:b")
    stored = json.loads(user.dump())
    # Release e4efe20 accepts only these keys, and only ARNs of its own policies in `attached`.
    assert stored.keys() == {
        "name",
        "id",
        "created",
        "path",
        "policies",
        "attached",
        "tags",
        "groups",
        "keys",
    }
    assert stored["attached"] == ["arn:a", "boundary:arn:b"]
    assert UserRecord.load(user.dump()) == user


@pytest.fixture
async def app(tmp_path: Path) -> AsyncIterator[Any]:
    app = create_app(Settings(metadata=MetadataSettings(durability="relaxed")), data=tmp_path / "data")
    await app.start()
    yield app
    await app.stop()


async def store(app: Any, *entities: Named) -> None:
    documents = {entity.document(entity.name): entity.dump() for entity in entities}
    await app.services.metadata.apply(PutIamDocuments(id="1", at=1, documents=documents, unchanged={}))


async def test_attached_item_of_a_newer_release_denies_everything(app: Any) -> None:
    await store(app, UserRecord(name="alice", id="1", created=1, attached=["arn:aws:iam::aws:policy/ToCome"]))
    alice = await app.services.users.user("alice")

    (policy,) = alice.policies
    assert json.loads(policy.document)["Statement"][0]["Effect"] == "Deny"


async def test_new_policy_with_the_name_of_a_deleted_one_gives_no_permissions(app: Any) -> None:
    """A policy can be attached while it is being deleted."""
    versions = [VersionRecord(id="v1", created=1, document="{}")]
    deleted = PolicyRecord(name="lake", id="ANPA1", created=1, versions=versions)
    later = PolicyRecord(name="lake", id="ANPA2", created=1, versions=versions)
    attachment = deleted.attachment("123456789012")

    await store(
        app, later, UserRecord(name="alice", id="1", created=1, attached=[attachment], boundary=attachment)
    )
    alice = await app.services.users.user("alice")
    assert alice.policies == ()
    assert json.loads(alice.boundary.document)["Statement"][0]["Effect"] == "Deny"

    # The attachment does apply to the policy with the original id.
    await store(app, deleted)
    alice = await app.services.users.user("alice")
    assert [policy.document for policy in alice.policies] == ["{}"]
    assert alice.boundary.document == "{}"
