"""Session tokens. The holder of a key can seal any claims, so the input is also taken for those."""

from __future__ import annotations

from unittest.mock import patch

from bleepstore.auth.policies.user_policy import required_policies
from bleepstore.auth.users import session_tokens
from bleepstore.auth.users.session_tokens import Claims, Credentials, issue, read_token, token_key
from bleepstore.auth.users.sessions import find_session
from bleepstore.secret import Secret

from tests.protocol.hostile.exchanges import ACCOUNTS, KEYS, NOW, run
from tests.protocol.hostile.harness import answered
from tests.protocol.hostile.targets.sts_form import STORE, signed_exchange

WORDS = (b"federated-user/", b"arn:aws:iam::aws:policy/read-only", b"#", b"[]", b"{}", b"\\ud800", b"[" * 500)
KEY = token_key(Secret(KEYS[1]), STORE, 0)


def check(data: bytes) -> None:
    """A token is refused with an S3Error, or gives a session of its parent."""
    text = data.decode("latin-1")
    # With the access key that belongs to it, the body of any token is parsed.
    sealed = read_token(text, session_tokens._access_key(STORE, text.partition(".")[0]), STORE)
    assert sealed is None or sealed.open(KEY) is None
    keys = _sealed(data)
    x = signed_exchange()
    token = keys.token.reveal()
    assert answered(lambda: run(find_session(x, ACCOUNTS, keys.access_key, "", token + (text or "a"))))
    identity, _ = run(find_session(x, ACCOUNTS, keys.access_key, "", token))
    assert identity.account == ACCOUNTS.first
    assert identity.expires == NOW + 1000
    assert all(policy.statements for policy in required_policies(identity))


def _sealed(claims: bytes) -> Credentials:
    with patch.object(session_tokens, "compact", lambda _: claims.decode(errors="replace")):
        return issue(KEY, STORE, KEYS[0], NOW + 1000, Claims(NOW))
