"""The cases in which the servers still differ. ``docs/from-minio/rules.md`` has a row for each of them.

No entry can excuse a request that BleepStore allows and MinIO denies.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from urllib.parse import unquote

from tests.features.from_minio.differential.compared_server import ALLOWED, DENIED
from tests.features.from_minio.differential.generated_policies import BUCKETS, Policies
from tests.features.from_minio.differential.generated_requests import Request

ACCEPTED = "accepts the policies"
"""The outcome at MinIO if BleepStore refuses the policies."""
_PART_SOURCE = "UploadPartCopy from `BUCKET//KEY`"
_HOLDERS = {
    "user": ("user", "second", "group"),
    "key": ("user", "second", "group", "key"),
    "session": ("user", "second", "group", "session"),
    "root-key": ("root-key",),
    "anonymous": BUCKETS,
}
"""The policies that decide about each caller."""


@dataclass(frozen=True)
class Difference:
    policies: Policies
    request: Request
    theirs: str
    ours: str

    def has(self, pattern: str, effect: str = "") -> bool:
        """Whether we deny the request, and a statement for its caller matches a regular expression."""
        holders = _HOLDERS[self.request.caller]
        if self.request.operation in ("publish", "put-acl"):  # an anonymous read follows them
            holders = (*holders, *BUCKETS)
        statements = (item for name in holders for item in self.policies.get(name, ()))
        texts = (json.dumps(item) for item in statements if effect in ("", item["Effect"]))
        return self.ours == DENIED and any(re.search(pattern, text) for text in texts)

    def sends(self, pattern: str) -> bool:
        """Whether the text of the request matches a regular expression."""
        return re.search(pattern, unquote(str(self.request))) is not None


def _has_unchecked_value(case: Difference) -> bool:
    """Whether a condition is about a value that MinIO does not take from where it has an effect."""
    operation = case.request.operation
    has_stored_tags = operation in ("get", "head", "get-tags", "delete-tags") and not case.sends(
        "x-amz-tagging"
    )
    return (
        (case.has("ExistingObjectTag") and case.request.is_about_object and not has_stored_tags)
        or (case.has("RequestObjectTag") and operation in ("copy", "form"))
        or (case.has("s3:versionid") and operation == "batch-delete" and case.sends("VersionId"))
        or (case.has("signatureAge") and operation in ("form", "put", "publish", "part"))
        or (case.has("storage-class") and operation == "form")
        or (case.has("legal-hold") and operation == "put-hold")
        or (case.has("retention-days") and case.sends("retain-until-date"))
        or (case.has("copy-source") and case.request.source is not None)
    )


def _has_wider_deny(case: Difference) -> bool:
    """Whether a deny or a ``NotAction`` covers the request by AWS's rules, but not at MinIO."""
    operation = case.request.operation
    if case.theirs == ACCEPTED:
        return (
            "sts:AssumeRole" in case.ours
            and re.search(r'NotAction|\["\*"\]', json.dumps(case.policies)) is not None
        )
    is_about_version = operation == "list-versions" or case.sends("(?i)versionId")
    return (
        (is_about_version and (case.has("Version", "Deny") or case.has("NotAction")))
        or case.has(r"s3:\*Version", "Deny")  # it matches s3:GetObjectVersion, and so covers all reads
        or (operation == "list-versions" and case.has("ListBucket", "Deny"))
        or (not case.request.is_about_object and case.has(r':::[^"/]*(\*[^"/*]+|\?)"'))
    )


KNOWN: dict[str, Callable[[Difference], bool]] = {
    "`NotAction`, or a Deny on versions or on bucket patterns such as `*-logs`": _has_wider_deny,
    "GetObjectAttributes for a version, when `s3:GetObject` is denied": lambda case: (
        case.request.operation == "attributes"
        and case.sends("versionId")
        and case.has(r's3:(Get|\*)Object"', "Deny")
    ),
    'allowing `"Action": "*"` on S3 resources': lambda case: case.has(r'"Action": \["\*"\]', "Allow"),
    "an upload with a legal hold": lambda case: case.ours == DENIED and case.sends("object-lock-legal-hold"),
    "a policy in the IAM API or the configuration": lambda case: (
        case.theirs == ACCEPTED and "invalid policy" in case.ours and "condition" in case.ours.lower()
    ),
    "a condition on tags, versions, locks, the copy source or the age of a signature": _has_unchecked_value,
    "`aws:SourceIp` behind a proxy": lambda case: case.has("SourceIp") and case.sends("X-Forwarded|X-Real"),
    "a key that contains `//`": lambda case: case.ours != DENIED and case.sends(r"(home|secret)//"),
    _PART_SOURCE: lambda case: case.request.operation == "copy-part" and case.sends(r"source': '/?\w+//"),
}
"""The first cell of each row of the manual, and the differences that it explains."""


def explanation(case: Difference) -> str | None:
    if case.theirs == "400 XMinioInvalidObjectName" and KNOWN[_PART_SOURCE](case):
        return _PART_SOURCE
    if case.ours == ALLOWED or case.theirs not in (ALLOWED, ACCEPTED):
        return None
    return next((name for name, explains in KNOWN.items() if name != _PART_SOURCE and explains(case)), None)
