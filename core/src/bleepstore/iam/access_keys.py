"""Access keys. CreateAccessKey keeps AWS's limit of two, and AddAccessKey is an action of BleepStore."""

from __future__ import annotations

import secrets
from urllib.parse import quote

from bleepstore.auth.chosen_keys import ACCESS_KEY, check_access_key, check_secret_key
from bleepstore.auth.iam_records import KeyRecord, UserRecord, key_document, use_document
from bleepstore.auth.key_file import KeyFileUnusable
from bleepstore.http.dates import iso_time, parse_iso_time
from bleepstore.iam.call import Action, Call, Result, new_id
from bleepstore.iam.iam_errors import IamError
from bleepstore.iam.managed_policies import read_document
from bleepstore.secret import Secret

MAX_ACCESS_KEYS = 2
"""CreateAccessKey refuses a user with this many keys."""
MAX_ADDED_KEYS = 100
"""AddAccessKey refuses a user with this many keys."""
MAX_KEY_POLICIES = 128 * 1024
"""Maximum length of the policies of all keys of a user together, in characters."""
STATUSES = {"Active": True, "Inactive": False}


async def create_access_key(call: Call) -> Result:
    """CreateAccessKey. No later reply contains the secret key."""
    return _add_key(call, await _user_with_room(call, MAX_ACCESS_KEYS), new_id("AKIA"))


async def add_access_key(call: Call) -> Result:
    """AddAccessKey: as CreateAccessKey, with a chosen access key, secret key, expiry or policy."""
    parameters = call.parameters
    access_key, chosen = parameters.get("AccessKeyId"), parameters.get("SecretAccessKey")
    secret = None if chosen is None else Secret(chosen)
    try:
        if access_key is not None:
            check_access_key(access_key)
        if secret is not None:
            check_secret_key(secret)
    except ValueError as error:
        raise IamError("ValidationError", f"The {error}.") from None
    expires, policy = _expiration(call), read_document(call) if "PolicyDocument" in parameters else ""
    user = await _user_with_room(call, MAX_ADDED_KEYS)
    if len(policy) + sum(len(key.policy) for key in user.keys) > MAX_KEY_POLICIES:
        text = f"The policies of all keys of a user together may have at most {MAX_KEY_POLICIES} characters."
        raise IamError("LimitExceeded", text)
    access_key = access_key or new_id("AKIA")
    is_of_account = call.x.services.accounts.credentials(access_key) is not None
    if is_of_account or await call.body(key_document(access_key)) is not None:
        raise IamError("EntityAlreadyExists", f"The access key {access_key} already exists.")
    return _add_key(call, user, access_key, secret, expires, policy)


async def _user_with_room(call: Call, limit: int) -> UserRecord:
    """The user of a call, if it has fewer keys than ``limit``. Raises IamError LimitExceeded."""
    user = await call.change(UserRecord, call.user_name)
    if len(user.keys) >= limit:
        raise IamError("LimitExceeded", f"Cannot exceed quota for AccessKeysPerUser: {limit}")
    return user


def _expiration(call: Call) -> int | None:
    """Raises IamError ValidationError."""
    if "Expiration" not in call.parameters:
        return None
    expires = parse_iso_time(call.parameters["Expiration"])
    if expires is None:
        raise IamError("ValidationError", "Expiration must be a time such as 2030-01-31T12:00:00Z.")
    if expires <= call.x.now:
        raise IamError("ValidationError", f"Expiration must be in the future: it is {iso_time(call.x.now)}.")
    return expires


def _add_key(
    call: Call,
    user: UserRecord,
    access_key: str,
    chosen: Secret | None = None,
    expires: int | None = None,
    policy: str = "",
) -> Result:
    """The reply has the secret key only if the server generated it. Raises IamError InvalidInput."""
    users = call.x.services.users
    assert users is not None
    key = KeyRecord(id=access_key, created=call.x.now, salt="", made_from="", expires=expires, policy=policy)
    generated = None
    try:
        if chosen is None:
            key.salt = secrets.token_hex(16)
            generated, key.made_from = users.new_secret(access_key, key.salt)
        else:
            key.sealed, key.made_from = users.seal(access_key, chosen)
    except KeyFileUnusable as error:
        raise IamError("InvalidInput", str(error)) from error
    user.keys.append(key)
    call.put_body(key_document(access_key), user.name.encode())
    return {"AccessKey": {**to_reply(user, key), "SecretAccessKey": generated and generated.reveal()}}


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
    }


ACTIONS: dict[str, Action] = {
    "CreateAccessKey": create_access_key,
    "AddAccessKey": add_access_key,
    "ListAccessKeys": list_access_keys,
    "GetAccessKeyLastUsed": get_access_key_last_used,
    "UpdateAccessKey": update_access_key,
    "DeleteAccessKey": delete_access_key,
}
