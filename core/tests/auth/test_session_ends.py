"""Each event that ends a session, for new requests and for requests that are still running."""

from dataclasses import replace
from typing import Any

import pytest
from bleepstore.access import Authentication, Identity, User, UserKey
from bleepstore.auth.signatures.signers import find_signer, is_current, renewed_identity
from bleepstore.auth.users.session_tokens import Claims, issue, token_key
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.secret import Secret
from bleepstore.settings import ServerSettings, Settings

pytestmark = pytest.mark.anyio
NOW = 1_369_353_600_000
END = NOW + 60_000
ALICE = UserKey(User(name="alice", id="1", arn="arn:alice"), Secret("alice-secret"), seq=7)


class Store:
    """The metadata and the users of a store whose only user is Alice."""

    store_id = "0123456789abcdef"

    def __init__(self) -> None:
        self.iam_seq = 1
        self.may_miss_revocations = False
        self.restored_at = 0
        self.alice: UserKey | None = ALICE

    def change_alice(self, key: UserKey | None) -> None:
        self.alice = key
        self.iam_seq += 1

    async def key(self, access_key: str) -> UserKey | None:
        return self.alice if access_key == "alice" else None

    async def last_restore(self) -> int:
        return self.restored_at

    async def iam_document(self, name: str) -> None:
        return None


@pytest.fixture
def store() -> Store:
    return Store()


@pytest.fixture
def x(make_request: Any, store: Store) -> Exchange:
    x = make_request("GET", "/b/k", now=NOW)
    x.services.metadata = x.services.users = store
    return x


async def sign_with_session(x: Exchange, parent: str = "alice", managed: tuple[str, ...] = ()) -> Identity:
    """Authenticate the request with a session that lasts from NOW until END."""
    if parent == "alice":
        key = token_key(ALICE.secret, Store.store_id, ALICE.seq)
    else:
        key = token_key(Secret(f"{parent}-secret"), Store.store_id, 0)
    keys = issue(key, Store.store_id, parent, END, Claims(NOW, managed=managed))
    identity, _ = await find_signer(x, x.services.accounts, keys.access_key, "test", keys.token.reveal())
    x.authentication = Authentication(identity=identity)
    return identity


async def sign_with_key(x: Exchange) -> None:
    identity, _ = await find_signer(x, x.services.accounts, "alice", "test")
    x.authentication = Authentication(identity=identity)


@pytest.mark.parametrize(
    ("key_end", "session_end"),
    [
        pytest.param(None, END, id="key never expires"),
        pytest.param(END + 1, END, id="key expires later"),
        pytest.param(END - 1, END - 1, id="key expires earlier"),
    ],
)
async def test_session_ends_at_its_own_expiry_or_the_earlier_one_of_its_key(x, store, key_end, session_end):
    store.change_alice(ALICE._replace(expires=key_end))
    identity = await sign_with_session(x)
    assert identity.expires == session_end


async def test_restore_ends_the_sessions_from_before_it(x, store):
    store.restored_at = NOW + 1
    with pytest.raises(S3Error) as raised:
        await sign_with_session(x)
    assert raised.value.code == "InvalidToken"


async def test_session_from_the_moment_of_a_restore_is_valid(x, store):
    """STS gives this time to new sessions while the clock is behind the time of the restore."""
    store.restored_at = NOW
    identity = await sign_with_session(x)
    assert identity.session


@pytest.mark.parametrize(
    ("key", "code"),
    [
        pytest.param(None, "InvalidAccessKeyId", id="deleted"),
        pytest.param(ALICE._replace(expires=NOW), "InvalidAccessKeyId", id="expired"),
        pytest.param(ALICE._replace(seq=8), "InvalidToken", id="changed"),
        pytest.param(ALICE._replace(secret=Secret("new-secret")), "InvalidToken", id="new secret"),
    ],
)
async def test_change_of_the_key_ends_its_session_during_a_request(x, store, key, code):
    await sign_with_session(x)
    store.change_alice(key)
    with pytest.raises(S3Error) as raised:
        await renewed_identity(x)
    assert raised.value.code == code


async def test_session_expires_during_a_request(x):
    identity = await sign_with_session(x)

    x.now = END - 1
    renewed = await renewed_identity(x)
    assert renewed is identity

    x.now = END
    with pytest.raises(S3Error) as raised:
        await renewed_identity(x)
    assert raised.value.code == "ExpiredToken"


async def test_renewed_session_keeps_its_expiry(x, store):
    await sign_with_session(x)
    store.change_alice(ALICE)
    renewed = await renewed_identity(x)
    assert renewed.expires == END


async def test_key_expires_during_a_request(x, store):
    store.change_alice(ALICE._replace(expires=END))
    await sign_with_key(x)
    x.now = END

    with pytest.raises(S3Error) as raised:
        await renewed_identity(x)

    assert raised.value.code == "InvalidAccessKeyId"


@pytest.mark.parametrize(
    "key",
    [
        pytest.param(ALICE._replace(secret=Secret("new-secret")), id="new secret"),
        pytest.param(ALICE._replace(user=replace(ALICE.user, id="2")), id="other user"),
    ],
)
async def test_running_request_does_not_continue_with_a_replaced_key(x, store, key):
    await sign_with_key(x)
    store.change_alice(key)
    with pytest.raises(S3Error) as raised:
        await renewed_identity(x)
    assert raised.value.code == "InvalidAccessKeyId"


async def test_cached_session_of_an_account_outlasts_changes_of_users(x, store):
    identity = await sign_with_session(x, "second")
    store.change_alice(None)
    assert is_current(identity, x)


async def test_cached_session_with_a_managed_policy_is_read_again_after_a_change(x, store):
    identity = await sign_with_session(x, "second", managed=("read-only",))
    store.iam_seq += 1
    assert not is_current(identity, x)


async def test_cached_session_is_read_again_after_the_reset_of_a_test_server(x, store):
    x.services.settings = Settings(server=ServerSettings(for_tests=True))
    identity = await sign_with_session(x, "second")
    store.iam_seq += 1
    assert not is_current(identity, x)
