"""Chooses the function that explains a refusal."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from bleepstore.admin.tracing.access_denied import batch_delete_cause, denial_cause
from bleepstore.admin.tracing.damaged_link import damaged_link
from bleepstore.admin.tracing.refused_preflight import refused_preflight
from bleepstore.admin.tracing.sentences import MAX_CAUSE, Cause, plain
from bleepstore.admin.tracing.unknown_key import unknown_key
from bleepstore.admin.tracing.wrong_signatures import HostsOfKey, signature_cause
from bleepstore.auth.refusal_reasons import evidence_of
from bleepstore.exchange import Exchange

_BY_ERROR: Mapping[str, Callable[[Exchange], str]] = {
    "AccessForbidden": refused_preflight,
    "BadRequest": refused_preflight,
    "InvalidAccessKeyId": unknown_key,
    "InvalidClientTokenId": unknown_key,
}


def cause_of(x: Exchange, hosts_of: HostsOfKey = lambda key: (), *, may_guess: bool = True) -> Cause:
    """The cause of a request whose reply is complete.

    ``hosts_of`` returns the hosts that an access key has signed rightly. Without ``may_guess``, a wrong
    signature is not examined, which would take up to a millisecond.
    """
    if x.error == "SignatureDoesNotMatch":
        return signature_cause(x, hosts_of, may_guess=may_guess)
    if x.error and (damage := damaged_link(x)):
        return Cause.of(damage)
    if x.error == "AccessDenied":
        return denial_cause(x)
    if not x.error and hasattr(x, "deletions"):
        return batch_delete_cause(x)
    if isinstance(message := evidence_of(x), str):  # the signature or the request is malformed
        return Cause.of(plain(message, MAX_CAUSE))
    explain = _BY_ERROR.get(x.error)
    return Cause.of(explain(x) if explain else "")
