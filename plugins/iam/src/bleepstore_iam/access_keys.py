"""Access keys. CreateAccessKey keeps AWS's limit of two.

AddAccessKey and ChangeAccessKey are actions of BleepStore.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from urllib.parse import quote

from bleepstore.auth.iam_rules import MAX_ADDED_KEYS, MAX_KEY_POLICIES, new_id
from bleepstore.auth.users.chosen_keys import ACCESS_KEY, check_access_key, check_secret_key
from bleepstore.auth.users.iam_records import KeyRecord, UserRecord, key_document, use_document
from bleepstore.auth.users.key_file import KeyFileUnusable
from bleepstore.auth.users.stored_users import StoredUsers
from bleepstore.http.dates import iso_time, parse_iso_time
from bleepstore.secret import Secret

from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.iam_errors import IamError
from bleepstore_iam.managed_policies import read_document

MAX_ACCESS_KEYS = 2
"""CreateAccessKey refuses a user with this many keys."""
MAX_LABEL = 256
"""Maximum length of the name and of the description of a key."""
STATUSES = {"Active": True, "Inactive": False}


async def create_access_key(call: Call) -> Result:
    """CreateAccessKey. No later reply contains the secret key."""
    user = await _user_below_key_limit(call, MAX_ACCESS_KEYS)
    key = _new_key(call, new_id("AKIA"))
    return _add_key(call, user, key)


async def add_access_key(call: Call) -> Result:
    """AddAccessKey: as CreateAccessKey, with a chosen access key, secret key, expiry, policy or name."""
    key = _new_key(call, call.parameters.get("AccessKeyId", new_id("AKIA")))
    with _validated():
        check_access_key(key.id)
    secret = _chosen_secret(call)
    key.expires = _expiration(call)
    key.policy = read_document(call) if "PolicyDocument" in call.parameters else ""
    _set_labels(call, key)
    user = await _user_below_key_limit(call, MAX_ADDED_KEYS)
    _check_policy_sizes([*user.keys, key])
    is_account_key = call.x.services.accounts.credentials(key.id) is not None
    if is_account_key or await call.body(key_document(key.id)) is not None:
        raise IamError("EntityAlreadyExists", f"The access key {key.id} already exists.")
    return _add_key(call, user, key, secret)


async def change_access_key(call: Call) -> Result:
    """ChangeAccessKey: set the values that the call has. An empty expiry or policy removes it."""
    parameters = call.parameters
    users = call.x.services.users
    assert isinstance(users, StoredUsers)
    user, key = await _key(call)
    secret = _chosen_secret(call)
    old_limits = (key.expires, key.policy)
    if "Expiration" in parameters:
        key.expires = _expiration(call) if parameters["Expiration"] else None
    if "PolicyDocument" in parameters:
        key.policy = read_document(call) if parameters["PolicyDocument"] else ""
        _check_policy_sizes(user.keys)
    _set_labels(call, key)

    old_secret = users.secret_of(key)
    has_new_secret = secret is not None and (old_secret is None or not old_secret.matches(secret.reveal()))
    has_new_limits = old_limits != (key.expires, key.policy)
    if has_new_secret or has_new_limits:
        if key.configured:
            text = (
                f"The access key {key.id} is defined in the server's configuration (users): change it there."
            )
            raise IamError("UnmodifiableEntity", text)
        call.put_body(key_document(key.id), user.name.encode())  # ends its sessions
    if has_new_secret:
        _set_secret(call, key, secret)
    return {"SecretChanged": has_new_secret}


def _new_key(call: Call, access_key: str) -> KeyRecord:
    return KeyRecord(id=access_key, created=call.x.now, salt="", made_from="")


@contextmanager
def _validated() -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise IamError("ValidationError", f"The {error}.") from None


def _chosen_secret(call: Call) -> Secret | None:
    """The checked parameter ``SecretAccessKey``, if any. Raises IamError ValidationError."""
    if "SecretAccessKey" not in call.parameters:
        return None
    secret = Secret(call.parameters["SecretAccessKey"])
    with _validated():
        check_secret_key(secret)
    return secret


def _set_labels(call: Call, key: KeyRecord) -> None:
    """Set the name and the description of a key. Raises IamError ValidationError."""
    key.name = call.parameters.get("Name", key.name)
    key.description = call.parameters.get("Description", key.description)
    if any(len(text) > MAX_LABEL or not text.isprintable() for text in (key.name, key.description)):
        text = (
            f"An access key's name and description must each be one line of at most {MAX_LABEL} characters."
        )
        raise IamError("ValidationError", text)


def _check_policy_sizes(keys: Sequence[KeyRecord]) -> None:
    if sum(len(key.policy) for key in keys) > MAX_KEY_POLICIES:
        text = f"The policies on a user's access keys may total at most {MAX_KEY_POLICIES} characters."
        raise IamError("LimitExceeded", text)


async def _user_below_key_limit(call: Call, limit: int) -> UserRecord:
    """The user of a call, if it has fewer keys than ``limit``. Raises IamError LimitExceeded."""
    user = await call.change(UserRecord, call.user_name)
    if len(user.keys) >= limit:
        raise IamError("LimitExceeded", f"Cannot exceed quota for AccessKeysPerUser: {limit}")
    return user


def _expiration(call: Call) -> int | None:
    """The checked parameter ``Expiration`` in milliseconds, if any. Raises IamError ValidationError."""
    if "Expiration" not in call.parameters:
        return None
    expires = parse_iso_time(call.parameters["Expiration"])
    if expires is None:
        raise IamError("ValidationError", "Expiration must be a time such as 2030-01-31T12:00:00Z.")
    if expires <= call.x.now:
        raise IamError(
            "ValidationError",
            f"Expiration must be in the future: the current time is {iso_time(call.x.now)}.",
        )
    return expires


def _add_key(call: Call, user: UserRecord, key: KeyRecord, chosen: Secret | None = None) -> Result:
    """Add a key to a user.

    The reply has the secret key only if the server generated it. Raises IamError InvalidInput.
    """
    generated = _set_secret(call, key, chosen)
    user.keys.append(key)
    call.put_body(key_document(key.id), user.name.encode())
    return {"AccessKey": {**to_reply(user, key), "SecretAccessKey": generated and generated.reveal()}}


def _set_secret(call: Call, key: KeyRecord, chosen: Secret | None) -> Secret | None:
    """Encrypt the chosen secret key, or else generate and return one. Raises IamError InvalidInput."""
    users = call.x.services.users
    generated = None
    assert users is not None
    try:
        if chosen is None:
            key.salt = secrets.token_hex(16)
            generated, key.made_from = users.new_secret(key.id, key.salt)
        else:
            key.sealed, key.made_from = users.seal(key.id, chosen)
            key.salt = ""
    except KeyFileUnusable as error:
        raise IamError("InvalidInput", str(error)) from error
    return generated


async def list_access_keys(call: Call) -> Result:
    user = await call.named_user()
    return call.page("AccessKeyMetadata", {key.id: to_reply(user, key) for key in user.keys})


async def get_access_key_last_used(call: Call) -> Result:
    """GetAccessKeyLastUsed: only the day is recorded, in UTC."""
    access_key = call.parameter("AccessKeyId", ACCESS_KEY)
    configured = call.x.services.accounts.credentials(access_key) is not None
    owner = access_key.encode() if configured else await call.body(key_document(access_key))
    if owner is None:
        raise IamError("NoSuchEntity", f"The Access Key with id {access_key} cannot be found.")
    use = await call.body(use_document(access_key))
    day, service, region = (None, "N/A", "N/A") if use is None else use.decode().split()
    last = {"LastUsedDate": day and f"{day}T00:00:00Z", "ServiceName": service, "Region": region}
    return {"UserName": owner.decode(), "AccessKeyLastUsed": last}


async def update_access_key(call: Call) -> None:
    """UpdateAccessKey: make it active or inactive."""
    user, key = await _key(call)
    status = call.parameters.get("Status", "")
    if status not in STATUSES:
        raise IamError("ValidationError", "Status must be Active or Inactive.")
    key.active = STATUSES[status]
    if not key.active:  # its sessions must not work again when the key is enabled
        call.put_body(key_document(key.id), user.name.encode())


async def delete_access_key(call: Call) -> None:
    user, key = await _key(call)
    user.keys.remove(key)
    call.put_body(key_document(key.id), None)
    call.put_body(use_document(key.id), None)


async def _key(call: Call) -> tuple[UserRecord, KeyRecord]:
    """The user and the key that a call names. Raises IamError NoSuchEntity."""
    user = await call.change(UserRecord, call.user_name)
    access_key = call.parameter("AccessKeyId", ACCESS_KEY)
    key = next((key for key in user.keys if key.id == access_key), None)
    if key is None:
        raise IamError("NoSuchEntity", f"The Access Key with id {access_key} cannot be found.")
    return user, key


def to_reply(user: UserRecord, key: KeyRecord) -> dict[str, str | None]:
    return {
        "UserName": user.name,
        "AccessKeyId": key.id,
        "Status": "Active" if key.active else "Inactive",
        "CreateDate": iso_time(key.created) if key.created else None,
        "Expiration": None if key.expires is None else iso_time(key.expires),
        "PolicyDocument": quote(key.policy, safe="") or None,
        "Configured": "true" if key.configured else None,
        "Name": key.name or None,
        "Description": key.description or None,
    }


ACTIONS: dict[str, Action] = {
    "CreateAccessKey": create_access_key,
    "AddAccessKey": add_access_key,
    "ChangeAccessKey": change_access_key,
    "ListAccessKeys": list_access_keys,
    "GetAccessKeyLastUsed": get_access_key_last_used,
    "UpdateAccessKey": update_access_key,
    "DeleteAccessKey": delete_access_key,
}
