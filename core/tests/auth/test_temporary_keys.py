"""Sessions and keys with an expiry, at times that the test chooses."""

from types import SimpleNamespace
from typing import Any
from urllib.parse import quote

import pytest
from bleepstore.access import PolicyText, User, UserKey
from bleepstore.auth.signatures import signer_cache
from bleepstore.auth.signatures.sigv4 import SignatureV4
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.auth.users.default_keys import DefaultKeyGuard
from bleepstore.auth.users.key_file import KeyFile
from bleepstore.auth.users.session_tokens import Claims, Credentials, issue, token_key
from bleepstore.errors import S3Error
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings, ServerSettings

pytestmark = pytest.mark.anyio
NOW = 1_369_353_600_000
END = NOW + 60_000
STORE = "0123456789abcdef"
POLICY = '{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::b/ä*"}}'
ALICE = UserKey(User(name="alice", id="1", arn="arn:alice"), Secret("alice-secret"), seq=7, expires=END)


def session(parent: str = "second", secret: str = "second-secret", store: str = STORE) -> Credentials:
    key = token_key(Secret(secret), store, 0)
    return issue(key, store, parent, END, Claims(NOW, "job", "assumed-role/r/job", POLICY))


async def last_restore() -> int:
    return 0


@pytest.fixture
def verdict(authenticator: Any, ask: Any, signed: Any, presigned: Any) -> Any:
    """The identity of a request with these keys, or the code of its error."""

    async def key(access_key: str) -> UserKey | None:
        return ALICE if access_key == "alice" else None

    async def verdict(
        keys: Credentials, now: int = NOW, *, in_url: bool = False, by: Any = authenticator, client: str = ""
    ) -> Any:
        pair = (keys.access_key, keys.secret_key.reveal())
        token = keys.token.reveal()
        if in_url:
            target = presigned("GET", f"/b/k?X-Amz-Security-Token={quote(token)}", key=pair)
            x = ask("GET", target, {"host": "localhost"}, now=now)
        else:
            x = ask("GET", "/b/k", signed("GET", "/b/k", {"x-amz-security-token": token}, key=pair), now=now)
        x.client = client or x.client
        x.services.metadata = SimpleNamespace(iam_seq=1, store_id=STORE, last_restore=last_restore)
        x.services.users = SimpleNamespace(key=key)
        try:
            return (await by.authenticate(x)).identity
        except S3Error as error:
            return error.code

    return verdict


async def test_identity_of_a_session_has_its_parent_and_its_policy(verdict: Any) -> None:
    keys = session()
    identity = await verdict(keys)
    assert identity.access_key == "second"
    assert identity.account.display_name == "second"
    assert identity.expires == END
    assert identity.session.name == "job"
    assert identity.session.access_key == keys.access_key
    assert identity.limits == ((PolicyText("the session policy", POLICY),),)
    assert keys.token.reveal() not in repr(identity)


@pytest.mark.parametrize("in_url", [False, True])
async def test_session_expires_on_time_with_and_without_the_cache(verdict: Any, in_url: bool) -> None:
    keys = session()
    assert await verdict(keys, END, in_url=in_url) == "ExpiredToken"
    assert (await verdict(keys, END - 1, in_url=in_url)).session
    assert await verdict(keys, END, in_url=in_url) == "ExpiredToken"


async def test_key_expires_on_time_with_and_without_the_cache(verdict: Any) -> None:
    keys = Credentials("alice", ALICE.secret, Secret(""))
    assert await verdict(keys, END) == "InvalidAccessKeyId"
    assert (await verdict(keys, END - 1)).is_restricted
    assert await verdict(keys, END) == "InvalidAccessKeyId"


async def test_change_of_any_character_makes_a_token_invalid(verdict: Any) -> None:
    keys = session()
    assert (await verdict(keys)).session
    token = keys.token.reveal()
    for at, character in enumerate(token):
        altered = token[:at] + ("B" if character == "A" else "A") + token[at + 1 :]
        assert await verdict(keys._replace(token=Secret(altered))) == "InvalidToken"


async def test_token_of_another_store_or_secret_is_invalid(verdict: Any) -> None:
    for keys in (session(store="other"), session("unknown", store="other"), session(secret="guessed")):
        assert await verdict(keys) == "InvalidToken"


async def test_cache_of_sessions_is_bounded(
    verdict: Any, authenticator: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(signer_cache, "MAX_BYTES", 10_000)
    for _ in range(20):
        assert (await verdict(session())).session
        assert 0 < len(authenticator._signers) <= 4


async def test_session_of_the_default_keys_works_only_on_this_machine(verdict: Any) -> None:
    auth = AuthSettings()
    allows_origin = SimpleNamespace()
    accounts = ConfiguredAccounts(auth)
    guard = DefaultKeyGuard([SignatureV4(accounts, None)], accounts, ServerSettings(), allows_origin)
    keys = session(auth.access_key, auth.secret_key.reveal())
    assert (await verdict(keys, by=guard)).session
    assert await verdict(keys, by=guard, client="192.0.2.1") == "AccessDenied"


def test_encrypted_secret_opens_only_for_its_access_key_and_key_file(tmp_path: Any) -> None:
    file = KeyFile(tmp_path / "key")
    other = KeyFile(tmp_path / "other")
    secret = Secret("chosen ü")
    encrypted, name = file.encrypt("app", secret, make=True)
    assert other.encrypt("app", secret, make=True)[1] != name
    assert file.encrypt("app", secret, make=True)[0] != encrypted
    assert file.decrypt("app", encrypted, name) == secret
    assert file.decrypt("another", encrypted, name) is None
    assert other.decrypt("app", encrypted, name) is None
    for damaged in ("", "!", encrypted[4:], encrypted[:-4]):
        assert file.decrypt("app", damaged, name) is None


async def test_url_of_botocore_with_a_token_is_verified_in_one_step(
    authenticator: Any, ask: Any, presigned: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    keys = session()
    token = f"X-Amz-Security-Token={keys.token.reveal()}"
    target = presigned("GET", f"/b/k?{token}", key=(keys.access_key, keys.secret_key.reveal()))
    target = target.replace(f"{token}&", "").replace("&X-Amz-Signature=", f"&{token}&X-Amz-Signature=")
    x = ask("GET", target, {"host": "localhost"})
    x.services.metadata.store_id = STORE
    x.services.metadata.last_restore = last_restore
    monkeypatch.delattr("bleepstore.auth.signatures.sigv4_verification._verify_all_forms")
    assert (await authenticator.authenticate(x)).identity.session


def self_made(claims: Claims) -> Credentials:
    """A token from a user who knows the id of the store."""
    return issue(token_key(ALICE.secret, STORE, ALICE.seq), STORE, "alice", END + 10**9, claims)


async def test_token_with_a_later_expiry_ends_with_its_parent(verdict: Any) -> None:
    keys = self_made(Claims(NOW))
    assert (await verdict(keys)).expires == END
    assert await verdict(keys, END) == "InvalidAccessKeyId"


@pytest.mark.parametrize(
    "change",
    [{"issued": "now"}, {"name": "a\nb"}, {"resource": 1}, {"managed": [1]}, {"policy": " " * 10**6}],
)
async def test_signed_token_with_invalid_claims_is_refused(verdict: Any, change: dict[str, Any]) -> None:
    assert await verdict(self_made(Claims(NOW)._replace(**change))) == "InvalidToken"
