"""A user with each kind of key and session, for tests that move, damage or restart its store."""

from __future__ import annotations

import base64
import secrets
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote_plus

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, policy
from tests.support.patient_clients import patient, waiting_for_service
from tests.support.query_calls import KeyPair, add_access_key, connect, outcome, request_session

BUCKET = "lake"
READ_OPEN = allow("s3:GetObject", f"{BUCKET}/open")
NEWER_FIELDS = {
    "SecretAccessKey": "chosen/secret+of-anna",
    "Expiration": "2999-01-01T00:00:00Z",
    "PolicyDocument": policy(READ_OPEN),
}
"""Parameters of AddAccessKey that need feature level 12."""
ALL = ("", "")
NARROWED = ("", "403 AccessDenied")
UNKNOWN_KEY = ("403 InvalidAccessKeyId",) * 2
INVALID_TOKEN = ("400 InvalidToken",) * 2
"""Results of :func:`reads`."""
KEYS = {"generated": ALL, "chosen": ALL, "limited": NARROWED}
USER_SESSIONS = {"session of chosen": NARROWED, "session of limited": NARROWED}
SESSIONS = {**USER_SESSIONS, "session of account": NARROWED}
WORKING = KEYS | SESSIONS
"""The result of :func:`reads_of_all` for :func:`create_keys`."""


def create_objects(url: str) -> None:
    s3 = connect(url, "s3", FIRST, attempts=20)
    s3.create_bucket(Bucket=BUCKET)
    for key in ("open", "closed"):
        s3.put_object(Bucket=BUCKET, Key=key, Body=b"1\n")


def create_user(url: str) -> KeyPair:
    """A user with all rights in S3, and a generated key."""
    iam = patient(connect(url, "iam", FIRST))
    name = f"user-{secrets.token_hex(4)}"
    iam.create_user(UserName=name)
    iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=policy(allow("s3:*")))
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return KeyPair(name, key["AccessKeyId"], key["SecretAccessKey"])


def create_keys(url: str) -> dict[str, KeyPair]:
    """The keys and sessions of :data:`WORKING`."""
    generated = create_user(url)
    user = generated.user
    secret = NEWER_FIELDS["SecretAccessKey"]
    chosen = add_access_key(url, FIRST, UserName=user, AccessKeyId=f"key-of-{user}", SecretAccessKey=secret)
    limited = add_access_key(url, FIRST, UserName=user, **NEWER_FIELDS)
    return {
        "generated": generated,
        "chosen": chosen,
        "limited": limited,
        "session of chosen": request_session(url, chosen, READ_OPEN),
        "session of limited": request_session(url, limited),
        "session of account": request_session(url, FIRST, READ_OPEN),
    }


def reads(url: str, pair: Any) -> tuple[str, ...]:
    """The outcomes of reading the objects ``open`` and ``closed``."""
    s3 = waiting_for_service(connect(url, "s3", pair))
    return tuple(
        outcome(lambda key: s3.get_object(Bucket=BUCKET, Key=key)["Body"].read(), key)
        for key in ("open", "closed")
    )


def reads_of_all(url: str, keys: dict[str, KeyPair]) -> dict[str, tuple[str, ...]]:
    return {name: reads(url, pair) for name, pair in keys.items()}


def set_status(url: str, pair: KeyPair, status: str) -> None:
    iam = patient(connect(url, "iam", FIRST))
    iam.update_access_key(UserName=pair.user, AccessKeyId=pair.access_key, Status=status)


def files_with(folder: Path, *texts: str) -> list[Path]:
    """The files that contain any of these texts: plain, as in a form, in hex or in base64."""
    samples = []
    for plain in map(str.encode, texts):
        samples += [plain, quote_plus(plain).encode(), plain.hex().encode()]
        samples += [base64.b64encode(plain[start:])[:-4] for start in range(3)]
    matching = []
    for path in folder.rglob("*"):
        with suppress(FileNotFoundError):
            content = path.read_bytes() if path.is_file() else b""
            matching += [path] * any(sample in content for sample in samples)
    return matching


def files_with_secrets(folder: Path, keys: dict[str, KeyPair]) -> list[Path]:
    pairs = keys.values()
    return files_with(folder, *(text for pair in pairs for text in (pair.secret_key, pair.token) if text))
