"""The page of users, or of the visitor's own keys, with the cause of a refused form."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from bleepstore.client import ClientError
from bleepstore.client.rights import RIGHTS
from starlette.responses import RedirectResponse, Response

from bleepstore_console.client_calls import SIGNED_OUT, suppress_error
from bleepstore_console.rendering import address
from bleepstore_console.users.account_details import read_account
from bleepstore_console.users.iam_permissions import has_limited_key, iam_permissions
from bleepstore_console.users.named_permissions import missing_buckets, missing_folders
from bleepstore_console.users.user_list import MAX_KEYS, Key, User, keys_of, with_use_of_keys
from bleepstore_console.visitor import Visitor


class Refusal(NamedTuple):
    """Why a form changed nothing."""

    form: str = ""
    """The form, such as ``user`` or ``key``. If the page does not have it, the message is at the top."""
    message: str = ""
    status: int = 200
    typed: Mapping[str, str] = {}
    """The fields, without the secret key."""
    had_secret: bool = False


async def refuse(
    visitor: Visitor, form: str, fields: Mapping[str, str], result: str, error: ClientError | ValueError
) -> Response:
    """The page with the cause at a form. ``result`` begins the message: ``No key was created``."""
    return await show(visitor, refusal_of(form, fields, result, error))


def refusal_of(form: str, fields: Mapping[str, str], result: str, error: ClientError | ValueError) -> Refusal:
    status = error.status if isinstance(error, ClientError) else 400
    typed = {name: text for name, text in fields.items() if name != "secret_key"}
    return Refusal(form, f"{result}. {sentence_of(error)}", status, typed, bool(fields.get("secret_key")))


def sentence_of(error: ClientError | ValueError) -> str:
    """The cause of a refusal. An error that ends the session is raised again."""
    if isinstance(error, ClientError) and error.code in SIGNED_OUT:
        raise error
    cause = (error.message or error.code) if isinstance(error, ClientError) else str(error)
    if isinstance(error, ClientError) and error.code == "MalformedPolicyDocument":
        cause = f"the policy is invalid: {cause}"
    is_name = ":" in cause.partition(" ")[0]  # such as s3:GetObject
    return f"{cause[:1] if is_name else cause[:1].upper()}{cause[1:].rstrip('.')}."


async def show(visitor: Visitor, refusal: Refusal | None = None) -> Response:
    """All users, with the panel of one. People who may not list users see their own keys."""
    refusal, client = refusal or Refusal(), visitor.client
    users: list[User] | None = None
    account = None
    with suppress_error(403):
        account = await read_account(client)
        users = await with_use_of_keys(client, account.users)
    chosen = refusal.typed.get("user") or visitor.query.get("user")
    user = next((user for user in users or () if user.name == chosen), None)
    keys: tuple[Key, ...] = ()
    if users is None:
        with suppress_error(403):
            keys = await keys_of(client, None)
    elif user is not None:
        keys = await keys_of(client, user.name)
    may_any = await iam_permissions(visitor)
    may = may_any if user is None else await iam_permissions(visitor, user.arn)
    is_editable = user is not None and not user.is_configured
    has_keys = bool(keys) if users is None else is_editable
    offered = {
        "user": users is not None and may_any("CreateUser"),
        "rights": is_editable and may("AttachUserPolicy", "PutUserPolicy"),
        "groups": is_editable and may_any("AddUserToGroup", "RemoveUserFromGroup"),
        "key": has_keys and len(keys) < MAX_KEYS and may("CreateAccessKey"),
    }
    forms = {form for form, is_offered in offered.items() if is_offered}
    named = [each for permission in (user.permissions if user else ()) for each in permission.named]
    named += [each for key in keys for each in key.named]
    values: dict[str, Any] = {
        "account": account,
        "is_editable": is_editable,
        "may": may,
        "may_any": may_any,
        "users": users,
        "user": user,
        "keys": keys,
        "max_keys": MAX_KEYS,
        "permission_names": RIGHTS,
        "is_limited": await has_limited_key(visitor),
        "forms": forms,
        "refusal": refusal if refusal.form in forms else refusal._replace(form=""),
        "missing_buckets": await missing_buckets(client, named),
        "missing_folders": await missing_folders(client, named),
    }
    return await visitor.page(
        "users/own_keys.html" if users is None else "users/users.html", refusal.status, **values
    )


def back_to(user: str) -> Response:
    return RedirectResponse(address("/users", user=user), 303)
