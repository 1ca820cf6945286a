"""The policy that the roles add to one request. It decides, explains its refusals, and records.

Authority: "Permissions" on the page of each operation in https://docs.aws.amazon.com/AmazonS3/latest/API/
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from bleepstore.access import Decision
from bleepstore.auth.policies.actions import OF_VERSIONS
from bleepstore.auth.policies.conditions.condition_keys import value_of
from bleepstore.auth.policies.policy_language import Policy
from bleepstore.auth.policies.required_actions import OF_BUCKET_TAGS
from bleepstore.auth.policy_terms import ARN, NO_LISTING
from bleepstore.exchange import Access, Operation
from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.s3.authorization import MAY_LIST

from bleepstore_testing.rehearsal.roles.role_kinds import Needed, RecordingRole, RestrictedRole

_DELEGATING = frozenset(
    {"s3:CreateJob", "s3:PutAnalyticsConfiguration", "s3:PutBucketLogging"}
    | {"s3:PutInventoryConfiguration", "s3:PutReplicationConfiguration"}
)
"""For these, the server also requires the permissions for the work. On AWS, S3 or another role needs them."""
_MULTIPART = frozenset({"CreateMultipartUpload", "UploadPart", "UploadPartCopy"})
_READ_TAGS = frozenset({"s3:GetObjectTagging", OF_VERSIONS["s3:GetObjectTagging"]})
_MISSING_KEY = "The key does not exist, and without this permission S3 answers 403 instead of 404."


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestPolicy(Policy):
    operation: Operation
    """The operation as the request arrived."""
    restriction: RestrictedRole | None
    recordings: Sequence[RecordingRole]
    refusals: dict[tuple[str | None, str | None], str] = field(default_factory=dict)
    """The explanation for each refused key and version, the latest last."""

    def decide(
        self,
        access: Access,
        needed: Iterable[str],
        related: Iterable[str] = (),
        *,
        resource: str | None = None,
    ) -> Decision:
        # These three cases remove rules that AWS does not have.
        action = self.operation.permission.action
        if action in _DELEGATING and access.permission.action != action:
            return Decision.ALLOW
        if access.facts is not None and access.facts.get("s3:max-keys") == NO_LISTING:
            return Decision.ABSTAIN
        if action in OF_BUCKET_TAGS:
            needed = [action]
            related = []

        needed = list(needed)
        related = list(related)
        if _compares_etag(access):
            needed.append("s3:GetObject")

        # Once the result is known, further questions come from the request log, which looks for a cause.
        x = access.exchange
        is_running = not x.error and not hasattr(x, "deletions")
        if is_running:
            self._record_access(access, needed, related, resource)
        if self.restriction is None:
            return Decision.ALLOW

        decision = self.restriction.policy.decide(access, needed, related, resource=resource)
        if is_running and decision is not Decision.ALLOW:
            explanation = _explanation(self.restriction, access, decision, needed, resource)
            self.refusals.pop((access.key, access.version), None)
            self.refusals[access.key, access.version] = explanation
        return decision

    def record(self, actions: Iterable[str], bucket: str | None, key: str | None) -> None:
        if bucket is not None and not is_bucket_name(bucket):
            return  # PyArrow asks for such a bucket, to see how the server answers
        folder = None if key is None else key[: key.rfind("/") + 1]
        for action in actions:
            for role in self.recordings:
                role.note_permission(Needed(action, bucket, folder))

    def _record_access(
        self, access: Access, needed: list[str], related: list[str], resource: str | None
    ) -> None:
        name = self.operation.name
        if name == "GetSessionToken" or (name == "DeleteBucket" and access.permission is MAY_LIST):
            return  # the first needs no permission, and the second only chooses the text of an error

        actions = set(needed)
        if name in ("GetObject", "HeadObject"):
            actions -= _READ_TAGS  # without them, the reply only lacks the number of tags
        if "s3:PutObjectAcl" in related:
            actions.add("s3:PutObjectAcl")  # AWS documents no ACL that is free of this permission
        if name in _MULTIPART and "s3:PutObject" in actions:
            actions.add("s3:AbortMultipartUpload")  # libraries abort an upload if a part fails

        bucket = None
        if access.bucket is not None:
            bucket = access.bucket.name
        elif resource is not None and resource.startswith(ARN):
            bucket = resource.removeprefix(ARN) or None
        self.record(actions, bucket, access.key)


def _compares_etag(access: Access) -> bool:
    """Whether a write or a delete depends on an ETag. AWS then also requires the permission to read.

    Authorities: https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html and
    https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-delete-enforce.html
    """
    return access.key is not None and value_of("s3:if-match", access) not in (None, "*")


def _explanation(
    role: RestrictedRole, access: Access, decision: Decision, needed: list[str], resource: str | None
) -> str:
    if resource is None:
        assert access.bucket is not None
        resource = ARN + access.bucket.name + ("" if access.key is None else f"/{access.key}")
    shown = "*" if resource == ARN else resource

    if decision is Decision.DENY:
        sentences = [f"{access.rule} on {shown}."]
    else:
        missing = [
            action
            for action in needed
            if role.policy.decide(access, [action], resource=resource) is not Decision.ALLOW
        ]
        sentences = [f"no statement of {role.name} allows {' and '.join(missing)} on {shown}."]
        sentences += _unmet_conditions(role.policy, access, missing[0], resource)

    is_for_missing_key = access.permission is MAY_LIST and access.facts and access.facts.get("s3:prefix")
    if is_for_missing_key:
        sentences.append(_MISSING_KEY)
    return " ".join(sentences)


def _unmet_conditions(policy: Policy, access: Access, action: str, resource: str) -> list[str]:
    """A sentence for each statement that would allow the action without its conditions."""
    sentences = []
    for statement in policy.statements:
        if statement.allow and statement.actions.has(action.lower()) and statement.resources.has(resource):
            keys = [each.key for each in statement.conditions if not each.holds(access, if_unknown=True)]
            sentences.append(f"The condition on {' and '.join(keys)} in {statement.origin} is not met.")
    return sentences
