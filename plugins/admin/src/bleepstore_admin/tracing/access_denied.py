"""The cause of AccessDenied: a missing permission, or one of the refusals that no policy decides."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from bleepstore.auth.policies.decision import RefusedAccess
from bleepstore.auth.refusal_reasons import evidence_of
from bleepstore.exchange import Exchange
from bleepstore.terminal import format_time

from bleepstore_admin.tracing.cause_text import Cause, listed
from bleepstore_admin.tracing.missing_permission import missing_permission

_MISSING = {"": "", "the object does not exist, and ": "object", "the source does not exist, and ": "source"}
"""The object that does not exist, by the words before the rule in ``Exchange.refusal``."""
_FORM = "Invalid according to Policy: "
_RETENTION = "object lock: the version has a retention period in mode "
_GOVERNANCE = "A GOVERNANCE retention period protects the version."
_LOCKED = "Object lock protects the version. Remove its legal hold, or wait until its retention ends."
_BY_REASON = {
    "Request is not yet valid": "The signature date is in the future. Correct the signer's clock.",
    "AWS authentication requires a valid Date": "The request has no valid date. Send x-amz-date or Date.",
    f"{_FORM}Policy expired": "The form's policy has expired. Sign a new form.",
    f"{_FORM}Policy Condition failed": (
        "A form field is missing, or does not meet a condition of the form's policy. Send the fields as they "
        "were signed."
    ),
    f"{_FORM}Extra input fields": (
        "The form has fields that its policy does not list. Remove them, or sign a policy with a condition "
        "for each."
    ),
    "a request without a signature cannot start": (
        "An anonymous client cannot start a multipart upload, even with s3:PutObject. Sign the request, or "
        "upload the object in a single request."
    ),
    "Only the root account (auth.access_key) and its users can call IAM": (
        "No other account can call IAM. Sign with the root credentials or a user's access key."
    ),
    "object lock: the version has a legal hold": (
        "A legal hold protects the version. Remove it with PutObjectLegalHold."
    ),
    f"{_RETENTION}COMPLIANCE": (
        "A COMPLIANCE retention period protects the version. No permission bypasses it: wait until it ends."
    ),
    f"{_RETENTION}GOVERNANCE": (
        f"{_GOVERNANCE} Wait until it ends, or send x-amz-bypass-governance-retention: true, which needs the "
        "permission s3:BypassGovernanceRetention."
    ),
    "object lock: ": _LOCKED,
    "Access Denied because object protected by object lock": _LOCKED,
}
"""Causes by the beginning of ``Exchange.refusal``. Other reasons need no further words."""


def denial_cause(x: Exchange) -> Cause:
    """The cause of an AccessDenied. It is empty if ``x.refusal`` says all that is known."""
    evidence = evidence_of(x)
    reason = getattr(x, "refusal", "")
    if (
        isinstance(evidence, RefusedAccess)
        and evidence.permission.action == "s3:BypassGovernanceRetention"
        and reason == f"{_RETENTION}GOVERNANCE"
    ):
        return missing_permission(x, evidence, start=_GOVERNANCE)
    # An earlier question, whose refusal did not end the request, has also left evidence.
    if isinstance(evidence, RefusedAccess) and reason.endswith(evidence.rule):
        missing = _MISSING.get(reason.removesuffix(evidence.rule))
        if missing is not None:
            return missing_permission(x, evidence, missing)
    return Cause.of(_other_cause(x, reason, evidence if isinstance(evidence, Mapping) else {}))


def batch_delete_cause(x: Exchange) -> Cause:
    """The cause for the last denied key of a successful DeleteObjects, or else the counts of its errors."""
    evidence = evidence_of(x)
    if isinstance(evidence, RefusedAccess) and evidence.permission is x.operation.permission:
        return missing_permission(x, evidence)
    errors = Counter(error for _, _, error in x.deletions if error)
    if not errors:
        return Cause.of("")
    counts = ", ".join(f"{count} with {error}" for error, count in errors.items())
    return Cause.of(f"Keys that were not deleted: {counts}.")


def _other_cause(x: Exchange, reason: str, elements: Mapping[str, str]) -> str:
    """The cause of a refusal that no policy decided. ``elements`` are those of the error document."""
    if names := elements.get("HeadersNotSigned"):
        return (
            f"The signature does not cover these headers: {listed(names.split(', '))}. "
            "Sign them, or do not send them. A proxy or a script in the browser may have added them."
        )
    if "Expires" in elements and "ServerTime" in elements:
        end = format_time(elements["Expires"])
        now = format_time(elements["ServerTime"])
        return (
            f"The {'form' if x.operation.name == 'PostObject' else 'link'} expired at {end}, and was used at "
            f"{now}. Sign a new one, or correct the signer's clock."
        )
    return next((cause for start, cause in _BY_REASON.items() if reason.startswith(start)), "")
