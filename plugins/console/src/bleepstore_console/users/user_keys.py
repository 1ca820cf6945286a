"""Forms for access keys, and the page that shows a new key with the settings of programs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from urllib.parse import urlsplit
from xml.etree.ElementTree import Element

from bleepstore.client import Client, ClientError, OwnFolders
from bleepstore.client.rights import MissingFolder
from bleepstore.secret import Secret
from starlette.responses import RedirectResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.notices import Undo
from bleepstore_console.users.connection_lines import ALL_PERMISSIONS, cyberduck_profile, program_settings
from bleepstore_console.users.named_permissions import NamedPermissions, missing_buckets, missing_folders
from bleepstore_console.users.user_list import Key, read_key
from bleepstore_console.users.users_page import back_to, refuse
from bleepstore_console.visitor import Visitor, screen

NEW_KEY = "new access key"
"""The note of a session with a :class:`NewKey` that was not shown yet."""


@dataclass(frozen=True)
class NewKey:
    user: str
    key: Key
    secret_key: str = field(repr=False)
    """Empty if the visitor chose it."""
    missing_buckets: Sequence[str]
    missing_folders: Mapping[str, MissingFolder]
    has_no_permissions: bool
    own: OwnFolders


def key_options(form: Mapping[str, str]) -> dict[str, str]:
    """The parameters of AddAccessKey for the fields that are not empty. Raises ValueError."""
    permissions = form.get("key_rights", "")
    place = form.get("key_bucket", "").strip()
    document = form.get("policy", "").strip()
    if permissions and document:
        raise ValueError("select permissions or enter a policy document, not both")
    if place and not permissions:
        raise ValueError(f"select the permissions that the key has in {place}")
    options = {
        "AccessKeyId": form.get("access_key", "").strip(),
        "SecretAccessKey": form.get("secret_key", ""),
        "Expiration": _expiration(form.get("expires", "").strip()),
        "PolicyDocument": NamedPermissions(permissions, place).policy() if permissions else document,
    }
    return {name: text for name, text in options.items() if text}


def _expiration(text: str) -> str:
    if not text:
        return ""
    try:
        time = datetime.fromisoformat(text)
    except ValueError:
        raise ValueError("the expiry must be a time such as 2030-01-31 12:00") from None
    return time.replace(tzinfo=time.tzinfo or UTC).isoformat(timespec="seconds")


async def create_key(client: Client, user: str, options: Mapping[str, str]) -> Element:
    """The reply of IAM. AddAccessKey needs a further permission, so it is called only if necessary."""
    named = {"UserName": user} if user else {}
    if not options:
        with suppress_error("LimitExceeded"):
            return await client.iam("CreateAccessKey", **named)
    return await client.iam("AddAccessKey", **named, **options)


async def show_next(
    visitor: Visitor,
    created: Element,
    form: Mapping[str, str],
    granted: NamedPermissions | None = None,
    *,
    has_no_permissions: bool = False,
) -> Response:
    """Redirect to the page of a new key. The secret is in no URL.

    ``granted``: the permissions of a new user.
    """
    element = next(created.iterfind("{*}AccessKey"))
    key = read_key(element)
    generated = element.findtext("{*}SecretAccessKey") or ""
    named = [granted, *key.named] if granted else key.named
    visitor.session.notes[NEW_KEY] = NewKey(
        user=element.findtext("{*}UserName") or "",
        key=key,
        secret_key=generated,
        missing_buckets=await missing_buckets(visitor.client, named),
        missing_folders=await missing_folders(visitor.client, named),
        has_no_permissions=has_no_permissions,
        own=await _own_folders(visitor, key.id, Secret(generated or form.get("secret_key", ""))),
    )
    return RedirectResponse("/users/new-key", 303)


async def _own_folders(visitor: Visitor, access_key: str, secret_key: Secret) -> OwnFolders:
    """What the new key can reach. No error may keep the page from showing the secret key."""
    try:
        return await visitor.server.client(visitor.request, access_key, secret_key).own_folders()
    except ClientError:
        return ALL_PERMISSIONS


async def change_key(visitor: Visitor) -> Response:
    """Create a key, or enable, disable or delete one."""
    form = await visitor.form()
    name = form.get("user", "")
    access_key = form.get("key", "")
    named = {"UserName": name} if name else {}
    match form.get("action"):
        case "create":
            try:
                created = await create_key(visitor.client, name, key_options(form))
            except (ClientError, ValueError) as error:
                return await refuse(visitor, "key", form, "No key was created", error)
            visitor.tell("Created the key.")
            return await show_next(visitor, created, form)
        case "delete":
            await visitor.client.iam("DeleteAccessKey", **named, AccessKeyId=access_key)
            visitor.tell(f"Deleted the key {access_key}.")
        case "enable" | "disable" as action:
            status = "Active" if action == "enable" else "Inactive"
            await visitor.client.iam("UpdateAccessKey", **named, AccessKeyId=access_key, Status=status)
            undo = {"user": name, "key": access_key, "action": "disable" if action == "enable" else "enable"}
            visitor.tell(f"{action.title()}d the key {access_key}.", Undo("/users/keys", undo))
    return back_to(name)


async def show_key(visitor: Visitor) -> Response:
    """The new key, once, with settings of programs."""
    new = visitor.session.notes.pop(NEW_KEY, None)
    if not isinstance(new, NewKey):
        return await visitor.page("users/new_key.html", new=None)
    endpoint = visitor.server.endpoint(visitor.request)
    region = visitor.server.region
    programs = program_settings(endpoint, region, new.key.id, new.own, secret_key=new.secret_key)
    return await visitor.page("users/new_key.html", new=new, programs=programs)


async def cyberduck(visitor: Visitor) -> Response:
    """The profile for Cyberduck, without the secret key."""
    endpoint = visitor.server.endpoint(visitor.request)
    content = cyberduck_profile(endpoint, visitor.server.region, visitor.query.get("key", ""))
    name = f"{urlsplit(endpoint).hostname}.cyberduckprofile"
    headers = {"content-disposition": f'attachment; filename="{name}"'}
    return Response(content, headers=headers, media_type="application/octet-stream")


routes = [
    screen("/users/keys", change_key, methods=["POST"]),
    screen("/users/new-key", show_key),
    screen("/users/cyberduck", cyberduck),
]
