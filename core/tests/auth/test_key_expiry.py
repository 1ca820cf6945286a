"""The expiry of a configured key, from the settings to the sessions of the key."""

import json
from contextlib import asynccontextmanager

import pytest
from bleepstore.app import create_app
from bleepstore.secret import Secret
from bleepstore.settings import AccessKeySettings, IamUserSettings, MetadataSettings, PolicyDocument, Settings

pytestmark = pytest.mark.anyio
END = "2100-01-01T00:00:00Z"


@asynccontextmanager
async def users_with(directory, expires="", policy=None):
    """The users of a server that is started with this expiry and policy for the key ``job``."""
    key = AccessKeySettings(access_key="job", secret_key=Secret("job-secret"), expires=expires, policy=policy)
    user = IamUserSettings(access_key="app", secret_key=Secret("app-secret"), keys=(key,))
    app = create_app(Settings(metadata=MetadataSettings(durability="relaxed"), users=(user,)), data=directory)
    await app.start()
    try:
        yield app.services.users
    finally:
        await app.stop()


@pytest.mark.parametrize(
    "expires",
    [
        pytest.param(END, id="UTC"),
        pytest.param("2100-01-01T00:00:00", id="no time zone"),
        pytest.param("2100-01-01T02:00:00+02:00", id="offset"),
    ],
)
async def test_key_has_its_configured_expiry(tmp_path, expires):
    async with users_with(tmp_path / "data", expires) as users:
        key = await users.key("job")
    assert key.expires == 4_102_444_800_000


async def test_plugin_that_cannot_see_an_expiry_or_a_policy_does_not_get_the_key(tmp_path):
    async with users_with(tmp_path / "data", END) as users:
        assert await users.credentials("app")
        assert await users.credentials("job") is None

    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}
    policy = PolicyDocument(json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    async with users_with(tmp_path / "data", policy=policy) as users:
        assert await users.key("job")
        assert await users.credentials("job") is None


@pytest.mark.parametrize(
    ("expires", "ends_sessions"),
    [
        pytest.param(END, False, id="same expiry"),
        pytest.param("2099-01-01T00:00:00Z", True, id="changed expiry"),
    ],
)
async def test_restart_ends_sessions_only_if_the_expiry_has_changed(tmp_path, expires, ends_sessions):
    async with users_with(tmp_path / "data", END) as users:
        before = await users.key("job")
    async with users_with(tmp_path / "data", expires) as users:
        after = await users.key("job")

    # A session is bound to the `seq` of its key.
    assert (after.seq != before.seq) is ends_sessions
