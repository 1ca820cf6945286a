"""The cause of InvalidAccessKeyId.

People swap access key and secret key, so the key is shown only as :func:`~.details.shown_key` allows.
"""

from __future__ import annotations

from bleepstore.auth.refusal_reasons import evidence_of
from bleepstore.auth.users.chosen_keys import ACCESS_KEY
from bleepstore.auth.users.iam_records import UserRecord, key_document
from bleepstore.auth.users.permanent_keys import RefusedKey
from bleepstore.auth.users.session_tokens import PREFIX
from bleepstore.exchange import Exchange
from bleepstore.terminal import format_time

from bleepstore_admin.tracing.cause_text import command, joined, quoted
from bleepstore_admin.tracing.details import shown_key
from bleepstore_admin.tracing.permission_probes import without_waiting

_TEMPORARY_LENGTH = 20
_PADDING = " \t\r\n\"'"


def unknown_key(x: Exchange) -> str:
    """The cause, or an empty text if the refusal has another reason, such as the session token."""
    refused = evidence_of(x)
    if not isinstance(refused, RefusedKey):
        return ""
    key = refused.access_key
    subject = f"The access key {quoted(shown_key(key))} ({len(key)} character{'s' * (len(key) != 1)})"
    if refused.is_of_ended_session:
        return (
            f"{subject} belongs to a session that has ended, because the key that requested it was disabled, "
            "deleted or has expired, or its key file is missing. Request a new session with a valid key."
        )
    if (user := _owner(x, key)) is not None:
        return joined(*_unusable(x, f"{subject} of user {user.name}", key, user))
    if key.startswith(PREFIX) and len(key) == _TEMPORARY_LENGTH:
        return (
            f"{subject} looks like a temporary key, but was sent without a session token. Set "
            "AWS_SESSION_TOKEN, or give the token to the client."
        )
    bare = key.strip(_PADDING)
    if bare != key and (x.services.accounts.credentials(bare) or _owner(x, bare)):
        return f"{subject} is a known key with quotes or whitespace around it. Remove them in the client."
    return joined(
        f"{subject} does not exist on this server.",
        "Check that the client has not swapped the access key and secret key.",
        f"{command(x, 'user', 'list')} lists users' access keys.",
    )


def _owner(x: Exchange, key: str) -> UserRecord | None:
    metadata = x.services.metadata
    if metadata.iam_seq is None or not ACCESS_KEY.fullmatch(key):
        return None
    name = without_waiting(metadata.iam_document(key_document(key)))
    document = name and without_waiting(metadata.iam_document(UserRecord.document(name.body.decode())))
    return UserRecord.load(document.body) if document else None


def _unusable(x: Exchange, subject: str, key: str, user: UserRecord) -> tuple[str, ...]:
    """Why the key of a user is refused, and the remedy."""
    record = next((each for each in user.keys if each.id == key), None)
    if record is None:
        return ()
    is_argument = not user.name.startswith("-")
    new_key = f"Create a new key with {command(x, 'user', 'key', user.name)}." if is_argument else ""
    if user.disabled:
        return f"{subject} is refused, because the user is disabled.", "Enable the user."
    if record.expires is not None and record.expires <= x.now:
        return f"{subject} expired at {format_time(record.expires)}.", new_key
    if not record.active:
        if is_argument and shown_key(key) == key:
            return (
                f"{subject} is inactive.",
                f"Enable it with {command(x, 'user', 'key', user.name, '--enable', key)}.",
            )
        return f"{subject} is inactive.", f"Enable it: {command(x, 'user', 'list')} shows the whole key."
    if x.services.users is not None and without_waiting(x.services.users.key(key)) is None:
        return (
            f"{subject} cannot sign, because the server lacks its secret key.",
            f"{command(x, 'status')} shows how to fix this.",
        )
    return (f"{subject} was changed during the request. Send the request again.",)
