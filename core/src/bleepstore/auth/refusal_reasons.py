"""Why requests are refused, for administrators.

As on AWS, the reply often says only that access is denied. The reason is a note of the exception
(``add_note``). It is shown by the log, by the access log and by ``bleepstore admin requests``.
"""

from __future__ import annotations

from bleepstore.access import Identity
from bleepstore.errors import CODES, S3Error
from bleepstore.exchange import Exchange

FORWARDED_HOST = (
    "the proxy changed the Host header, which the client signed: configure the proxy to preserve it, or set "
    "server.trust_forwarded_host: true"
)


class DeniedAccess(S3Error):
    """An AccessDenied with its own evidence, because further questions can follow before it is raised."""

    evidence: object = None


def access_denied(reason: str) -> S3Error:
    """An AccessDenied with a reason that the client does not get.

    ``reason`` must not contain names that clients choose, because the log counts the requests of each reason.
    """
    error = S3Error("AccessDenied")
    error.add_note(reason)
    return error


def keep_evidence(x: Exchange, evidence: object) -> None:
    """Keep what :mod:`bleepstore_admin.tracing` needs to explain a refusal after the reply."""
    x._evidence = evidence


def evidence_of(x: Exchange) -> object:
    """The last evidence that was kept, or ``None``."""
    return getattr(x, "_evidence", None)


def refusal_reason(x: Exchange, error: S3Error) -> str:
    """Why a request was answered with ``error``, whose status is 403. It keeps the evidence of the error."""
    if isinstance(error, DeniedAccess):
        keep_evidence(x, error.evidence)
    elif error.code == "AccessDenied" and error.elements:
        keep_evidence(x, error.elements)
    for note in getattr(error, "__notes__", ()):
        return str(note)
    if error.code == "SignatureDoesNotMatch" and host_was_replaced(x):
        return FORWARDED_HOST
    if error.message != CODES["AccessDenied"][1]:
        return error.message
    return getattr(x, "refusal", "")


def host_was_replaced(x: Exchange) -> bool:
    """Whether X-Forwarded-Host shows that the client signed another host than the one in the request."""
    forwarded = x.headers.get("x-forwarded-host", "").rpartition(",")[2].strip()
    if not forwarded or forwarded == x.headers.get("host"):
        return False
    server = x.services.settings.server
    return bool(server.trusted_proxies) and not server.trust_forwarded_host


def caller_arn(identity: Identity) -> str:
    """The ARN of the user or the account."""
    assert identity.account is not None
    return f"arn:aws:iam::{identity.account.number}:root" if identity.user is None else identity.user.arn


def caller_name(identity: Identity) -> str:
    """The ARN of a user or an account, and the name of its session."""
    arn = caller_arn(identity)
    return arn if identity.session is None else f"{arn} (session {identity.session.name})"


def session_suffix(identity: Identity) -> str:
    """The text after the caller in events and access logs: ``:NAME`` for a session, otherwise empty."""
    return "" if identity.session is None else f":{identity.session.name}"


def refusal_message(identity: Identity, reason: str) -> str | None:
    """The message of AccessDenied. Only users, and sessions of the first account, may know the reason."""
    account = identity.account
    if account is None or not account.is_administrator or not (identity.user or identity.session):
        return None
    return f"User: {caller_name(identity)} is not authorized to perform this operation: {reason}"


def refuse_session(identity: Identity, action: str) -> None:
    """Refuse a session with S3Error AccessDenied, because ``action`` starts work that would outlive it."""
    if identity.session is not None:
        reason = f"temporary credentials cannot {action}, because the work would continue after they expire"
        error = S3Error("AccessDenied", f"Sign with a permanent access key: {reason}.")
        error.add_note(reason)
        raise error
