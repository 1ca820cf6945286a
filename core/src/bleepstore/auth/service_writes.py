"""Decides about the replicas, reports and logs that the server writes for the configuration of a bucket.

The current policy of the destination decides about each write, with the service ``s3.amazonaws.com`` as the
caller. If source and destination have the same owner, only denies count. See ``specs/delegation.md``.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace

from bleepstore.access import AclRight, Authentication, Decision, Identity, Permission, Scope, ServiceCaller
from bleepstore.auth.actions import POLICY
from bleepstore.auth.object_facts import acl_facts, upload_facts
from bleepstore.auth.policy_authorizer import PolicyAuthorizer
from bleepstore.auth.policy_language import Policy
from bleepstore.auth.required_actions import required_actions
from bleepstore.errors import S3Error
from bleepstore.exchange import Access, Authenticator, Exchange, Operation, Services
from bleepstore.metadata import Attributes, BucketRecord, Encryption
from bleepstore.metadata.encryption import SSE_S3
from bleepstore.storage import StorageFault

_ALLOW, _DENY = Decision.ALLOW, Decision.DENY
_PUT, _REPLICATE = "s3:PutObject", "s3:ReplicateObject"
_BYPASS = "s3:BypassGovernanceRetention"


# --- reports and logs -------------------------------------------------------------------------------


async def report_facts(
    services: Services, destination: BucketRecord, acl: bytes | None, encryption: Encryption | None
) -> dict[str, str | None]:
    """``Access.facts`` for a report or log with this ACL and this requested encryption."""
    with suppress(S3Error, StorageFault):  # the write reports these errors
        encryption = await services.objects.choose_encryption(destination, encryption)
    if encryption is None and services.settings.storage.encrypted_at_rest:
        encryption = Encryption(SSE_S3)
    facts = upload_facts(Attributes(encryption=encryption))
    if acl is None:
        # AWS sends this ACL, and its example of a policy for inventories requires it.
        return facts | {"s3:x-amz-acl": "bucket-owner-full-control"}
    return facts | acl_facts(acl, destination.owner, destination.owner)


async def decide_report(
    services: Services,
    caller: ServiceCaller,
    destination: BucketRecord,
    key: str,
    facts: Mapping[str, str | None],
    *,
    has_acl: bool = False,
    is_prefix: bool = False,
) -> tuple[Decision, str]:
    """The decision about writing a key, or with ``is_prefix`` all keys that begin with it, and its rule."""
    access = _question(services, caller, destination, _PUT)
    access.key, access.key_prefix = (f"{key}*", key) if is_prefix else (key, None)
    access.facts = facts
    policy = await ServiceAuthorizer(services).policy(access)
    decision = policy.decide(access, [_PUT], ["s3:PutObjectAcl"] if has_acl else [])
    return _with_owner(access, decision, _PUT), access.rule


# --- replicas ---------------------------------------------------------------------------------------


async def may_accept_replicas(services: Services, caller: ServiceCaller, destination: BucketRecord) -> bool:
    """Whether the destination has the same owner, or a policy that allows replicas of any key."""
    if caller.owner == destination.owner:
        return True
    access = _question(services, caller, destination, _REPLICATE)
    access.key_prefix = ""
    return any(
        statement.allow
        and statement.names(access)
        and statement.actions.has(_REPLICATE.lower())
        and all(condition.holds(access, if_unknown=True) for condition in statement.conditions)
        for statement in (await ServiceAuthorizer(services).policy(access)).statements
    )


def as_service(services: Services, caller: ServiceCaller) -> Services:
    """The services for requests that write replicas. The authorizers of plugins can still deny them."""
    others = (
        authorizer for authorizer in services.authorizers if not isinstance(authorizer, PolicyAuthorizer)
    )
    access_key = services.settings.auth.access_key
    identity = Identity(account=services.accounts.first, access_key=access_key, service=caller)
    return replace(
        services,
        authenticators=(_Service(identity),),
        authorizers=(ServiceAuthorizer(services), *others),
    )


class _Service(Authenticator):
    def __init__(self, identity: Identity) -> None:
        self._identity = identity

    async def authenticate(self, x: Exchange) -> Authentication:
        return Authentication(identity=self._identity)


class ServiceAuthorizer(PolicyAuthorizer):
    """Votes on the requests that write replicas. It never abstains."""

    def __init__(self, services: Services) -> None:
        super().__init__(services.accounts, acls=True)

    async def policy(self, access: Access) -> Policy:
        """The policy of the destination; without one, a policy without statements."""
        bucket = access.bucket
        policy = await self._policy(access, bucket) if bucket and POLICY in bucket.documents else None
        return policy or Policy(())

    async def authorize(self, access: Access) -> Decision:
        x, action = access.exchange, access.permission.action
        if x.method in ("GET", "HEAD") or action == "s3:AbortMultipartUpload":
            return _ALLOW  # the server compares its copies, and removes its own parts
        assert access.bucket is not None
        policy = await self.policy(access)
        if action == _BYPASS:
            decision = _with_owner(access, policy.decide(access, [action]), action)
        elif action.startswith("s3:Replicate"):
            decision = _replicates(policy, access)
        else:
            needed, related = await required_actions(access, access.bucket)
            decision = policy.decide(access, (), [*needed, *related, action])
            if decision is _ALLOW:
                decision = _replicates(policy, access)
        return _ALLOW if decision is _ALLOW else _DENY


def _replicates(policy: Policy, access: Access) -> Decision:
    """The decision by the actions ``s3:Replicate*``. An allow of ReplicateObject includes the two others."""
    x = access.exchange
    # A change of a replica has the encryption of that replica.
    facts = None if x.object is None else upload_facts(x.object.properties.attributes)
    question = replace(access, permission=_permission(_REPLICATE), upload=x.upload, facts=facts, rule="")
    if x.operation.name == "DeleteObject":
        action = "s3:ReplicateDelete"
        decision = policy.decide(question, [action])
        if decision is Decision.ABSTAIN and policy.decide(question, [_REPLICATE]) is _ALLOW:
            decision = _ALLOW
    else:
        action, has_tags = _REPLICATE, "tagging" in x.query or "x-amz-tagging" in x.headers
        decision = policy.decide(question, [action], ["s3:ReplicateTags"] if has_tags else [])
    access.rule = question.rule
    return _with_owner(access, decision, action)


# --- both -------------------------------------------------------------------------------------------


def _with_owner(access: Access, decision: Decision, action: str) -> Decision:
    """The final decision: a write that the policy does not mention is allowed within one account."""
    caller = access.identity.service
    assert caller is not None
    assert access.bucket is not None
    if decision is not Decision.ABSTAIN:
        return decision
    if caller.owner == access.bucket.owner:
        return _ALLOW
    access.rule = (
        f"the bucket belongs to another account, and its policy does not allow {action} to {caller.names[0]}"
    )
    return decision


def _permission(action: str) -> Permission:
    return Permission(action=action, right=AclRight.OWNER, on=Scope.BUCKET)


def _question(services: Services, caller: ServiceCaller, destination: BucketRecord, action: str) -> Access:
    """A question about a PutObject of the service over HTTPS, without a key."""
    identity, permission, x = Identity(service=caller), _permission(action), Exchange()
    x.services, x.now, x.authentication = services, services.clock(), Authentication(identity=identity)
    x.operation = Operation(name="PutObject", method="PUT", scope=Scope.OBJECT, permission=permission)
    x.method, x.scheme, x.headers, x.query = "PUT", "https", {}, {}
    return Access(identity=identity, permission=permission, bucket=destination, exchange=x)
