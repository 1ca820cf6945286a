"""SimulatePrincipalPolicy and SimulateCustomPolicy: why a request would be allowed or denied.

AWS evaluates only policies. Here the first action decides about a bucket or an object in the same way as for
a request: with the policies of the user and the bucket, ACLs, owners and plugins. For other resources, and in
the second action, only the policies and the permissions boundary count.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from bleepstore.access import (
    AclRight,
    Authentication,
    Decision,
    Identity,
    Permission,
    PolicyText,
    Scope,
    User,
)
from bleepstore.admin.bucket_permissions import SNAPSHOT_PERMISSIONS
from bleepstore.admin.minio_paths import creation_refusal
from bleepstore.auth.policies.action_names import OF_OPERATIONS
from bleepstore.auth.policies.actions import OF_VERSIONS
from bleepstore.auth.policies.conditions.condition_keys import ELSEWHERE, KEYS, normalized
from bleepstore.auth.policies.decision import decide, decide_by_policies, refusal
from bleepstore.auth.policies.user_policy import read_user_policy
from bleepstore.auth.policy_terms import ARN
from bleepstore.errors import S3Error
from bleepstore.exchange import Access, Exchange, Load, Operation
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.objects.current_rows import current_row
from bleepstore.turns import next_turn
from bleepstore.user_input.byte_order_marks import without_mark

from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.draft_policies import BucketDrafts, with_draft
from bleepstore_iam.fixed_rules import ALSO_DENIED_BY, ALSO_NEEDS, fixed_refusal
from bleepstore_iam.iam_errors import IamError
from bleepstore_iam.simulated_callers import SimulatedCaller, simulated_caller

MAX_PAIRS = 1000
"""Maximum number of pairs of an action and a resource in one call."""
MAX_VALUE = 2048
"""Maximum length of a parameter that is not a policy. AWS has this limit for ARNs."""
MAX_NAME = 128
"""Maximum length of the name in ``CallerArn``. It replaces each ``${aws:username}`` of the policies."""
MAX_POLICIES = 64 * 1024
"""Maximum length of the given policies together. They are read and compared without a pause."""
_DECISIONS = {
    Decision.ALLOW: "allowed",
    Decision.DENY: "explicitDeny",
    Decision.ABSTAIN: "implicitDeny",
}
_GRANTED_LIKE = {
    "s3:BypassGovernanceRetention": "s3:PutObjectRetention",
    "s3:GetIncompleteUpload": "s3:ListMultipartUploadParts",
}
"""Actions that no operation needs alone, and an action that owners and ACLs grant in the same way."""
_NEW_SESSIONS = ("assumerole", "getsessiontoken", "getfederationtoken")
_ALSO_DENIED_BY = {name.lower(): actions for name, actions in ALSO_DENIED_BY.items()}
_ALSO_NEEDS = {name.lower(): action for name, action in ALSO_NEEDS.items()}
_WITHOUT_VERSION = {of_version: action for action, of_version in OF_VERSIONS.items()}


async def simulate_principal_policy(call: Call) -> Result:
    """SimulatePrincipalPolicy. The call may add policies, and replace the boundary or a saved policy."""
    caller = await simulated_caller(call)
    identity = caller.identity
    user = identity.user
    if user is not None:
        policies, boundary = _given(call)
        replaced_origin = call.parameters.get("ReplacedPolicy", "")[:MAX_VALUE]
        if policies and replaced_origin:
            draft = policies[0]._replace(origin=replaced_origin)
            user = with_draft(user, draft)
            policies = policies[1:]
        user = replace(user, policies=(*user.policies, *policies))
        if boundary is not None:
            user = replace(user, boundary=boundary)
        identity = replace(identity, user=user)
    return await _results(call, caller._replace(identity=identity), whole=True)


async def simulate_custom_policy(call: Call) -> Result:
    """SimulateCustomPolicy: the permissions of a user with only the given policies."""
    policies, boundary = _given(call)
    if "ResourcePolicy" in call.parameters or not policies:
        raise IamError("InvalidInput", "PolicyInputList is missing, or ResourcePolicy was given.")
    arn = call.parameters.get("CallerArn", f"arn:aws:iam::{call.account.number}:user/simulated")
    name = arn.rpartition("/")[2]
    if len(arn) > MAX_VALUE or len(name.encode()) > MAX_NAME:
        text = f"CallerArn may have at most {MAX_VALUE} characters, and its name at most {MAX_NAME} bytes."
        raise IamError("ValidationError", text)
    user = User(name=name, id=name, arn=arn, policies=policies, boundary=boundary)
    return await _results(call, SimulatedCaller(Identity(account=call.account, user=user)), whole=False)


def _listed_policies(call: Call, parameter: str) -> list[PolicyText]:
    documents = enumerate(call.listed(parameter), 1)
    return [PolicyText(f"{parameter}.{number}", without_mark(document)) for number, document in documents]


def _given(call: Call) -> tuple[tuple[PolicyText, ...], PolicyText | None]:
    """The policies and the permissions boundary in the parameters of a call. Raises IamError InvalidInput."""
    policies = _listed_policies(call, "PolicyInputList")
    boundaries = _listed_policies(call, "PermissionsBoundaryPolicyInputList")
    if sum(len(text.document) for text in (*policies, *boundaries)) > MAX_POLICIES:
        raise IamError("ValidationError", f"The policies may total at most {MAX_POLICIES} characters.")
    if len(boundaries) > 1:
        raise IamError("InvalidInput", "A user can have only one permissions boundary.")
    for text in (*policies, *boundaries):
        try:
            read_user_policy(text.document, "name")
        except S3Error as error:
            invalid = IamError("InvalidInput", f"{text.origin}: {error.message}")
            invalid.elements = error.elements
            raise invalid from error
    return tuple(policies), boundaries[0] if boundaries else None


async def _results(call: Call, caller: SimulatedCaller, *, whole: bool) -> Result:
    """The reply for all actions and resources. ``whole``: decide about S3 in the same way as for requests."""
    for name, value in call.parameters.items():
        if len(value) > MAX_VALUE and name.startswith(("ActionNames", "ResourceArns", "ContextEntries")):
            raise IamError("ValidationError", f"{name[:128]} may have at most {MAX_VALUE} characters.")
    facts = _facts(call)
    actions = call.listed("ActionNames")
    resources = call.listed("ResourceArns") or ["*"]
    if len(actions) * len(resources) > MAX_PAIRS:
        raise IamError("ValidationError", f"ActionNames and ResourceArns may form at most {MAX_PAIRS} pairs.")
    document = call.parameters.get("ResourcePolicy")
    drafts = None if document is None else BucketDrafts(document)
    results = []
    for action in actions:
        for resource in resources:
            await next_turn()  # long policies take milliseconds: let other requests run
            if whole:
                decision, rule = await _as_request(call, caller, action, resource, facts, drafts)
            else:
                decision, rule = await _policies_alone(call, caller.identity, action, resource, facts)
            results.append(
                {
                    "EvalActionName": action,
                    "EvalResourceName": resource,
                    "EvalDecision": decision,
                    "MatchedStatements": [{"SourcePolicyId": rule}],
                    "MissingContextValues": [],
                }
            )
    return {"EvaluationResults": results, "IsTruncated": False, "Caller": caller.description}


def _facts(call: Call) -> dict[str, Any]:
    """The values of condition keys in the call: a text, or a tuple for a key with several values."""
    facts = dict[str, Any]()
    for number, name in enumerate(call.listed("ContextEntries", "ContextKeyName"), 1):
        key = normalized(name)
        values = call.listed(f"ContextEntries.member.{number}.ContextKeyValues")
        multivalued = KEYS.get(key, ELSEWHERE).multivalued
        if not values:
            facts[key] = None
        elif multivalued:
            facts[key] = tuple(values)
        else:
            facts[key] = values[0]
    return facts


async def _as_request(
    call: Call,
    caller: SimulatedCaller,
    action: str,
    resource: str,
    facts: dict[str, str | None],
    drafts: BucketDrafts | None,
) -> tuple[str, str]:
    """The decision about a real request of any service, and the rule that decided."""
    identity = caller.identity
    service, _, name = action.lower().partition(":")
    if caller.refusal is not None:
        return "explicitDeny", caller.refusal
    if resource.startswith(ARN):
        decision, rule = await _request(call, identity, action, resource, facts, drafts)
    else:
        decision, rule = await _policies_alone(call, identity, action, resource, facts)
    if service == "sts" and not identity.anonymous:
        if name == "getcalleridentity":
            return "allowed", "any caller may request its own identity"
        if decision == "implicitDeny" and name in _NEW_SESSIONS:
            decision = "allowed"
            rule = "a session needs no permission, and no policy denies it"
    elif service == "iam" and decision == "allowed" and name in _ALSO_NEEDS:
        other_decision, other_rule = await _policies_alone(call, identity, _ALSO_NEEDS[name], resource, facts)
        if other_decision != "allowed":
            decision = other_decision
            rule = other_rule

    if service == "iam":
        for similar in _ALSO_DENIED_BY.get(name, ()):
            other_decision, other_rule = await _policies_alone(call, identity, similar, resource, facts)
            if other_decision == "explicitDeny":
                decision = other_decision
                rule = other_rule

    reason = fixed_refusal(identity, action)
    if reason is not None and (decision == "allowed" or service != "s3"):
        return "explicitDeny", reason
    if decision == "allowed" and identity.session is not None and action.lower() == "s3:updatejobstatus":
        rule += ", but temporary credentials can only cancel a job"
    return decision, rule


async def _policies_alone(
    call: Call, identity: Identity, action: str, resource: str, facts: dict[str, str | None]
) -> tuple[str, str]:
    """The decision by policies about an action of any service, and the rule that decided."""
    account = identity.account
    if account is None:
        return "implicitDeny", f"anonymous requests have no policy that allows {action}"
    if action.lower().startswith("iam:") and not account.is_administrator:
        return "implicitDeny", "only the root account (auth.access_key) and its users can call IAM"
    permission = Permission(action=action, right=AclRight.SIGNED, on=Scope.SERVICE)
    x = _exchange(call, identity, call.x.operation)
    access = Access(identity=identity, permission=permission, exchange=x, facts=facts)
    decision = await decide_by_policies(access, resource)
    return _DECISIONS[decision], access.rule or "an account has full access to its own resources"


async def _request(
    call: Call,
    identity: Identity,
    action: str,
    resource: str,
    facts: dict[str, str | None],
    drafts: BucketDrafts | None,
) -> tuple[str, str]:
    """The decision about a request to S3, and the rule that decided."""
    needed = _GRANTED_LIKE.get(action) or _WITHOUT_VERSION.get(action, action)
    operation = next(
        (row for row in call.operations if row.permission.action == needed and not row.per_key), None
    )
    for permission in SNAPSHOT_PERMISSIONS:
        if permission.action == action:
            operation = replace(
                call.x.operation, scope=Scope.BUCKET, permission=permission, loads=Load.BUCKET
            )
            break
    if operation is None:
        instead = OF_OPERATIONS.get(action.lower())
        hint = f" This operation needs {instead}." if instead else ""
        raise IamError("InvalidInput", f"{action[:128]} is not an action on buckets or objects.{hint}")
    access = await _access(call, identity, operation, resource)
    access.facts = facts
    if drafts is not None:
        await drafts.apply(access)
    if operation.scope is Scope.BUCKET and access.key is not None:
        # A request for the bucket has no key. For a listing, the rest of the resource is the prefix.
        if action.startswith("s3:ListBucket"):
            access.facts = {"s3:prefix": access.key, **facts}
        access.key = None
        access.exchange.key = None
        access.object = None
    if action in _GRANTED_LIKE:
        access.permission = replace(access.permission, action=action)
    elif needed != action:
        latest = access.object.version if access.object else None
        access.version = facts.get("s3:versionid") or latest or NULL_VERSION
    x = access.exchange
    creates_bucket = action == "s3:CreateBucket" and access.bucket is None
    if creates_bucket:
        reason = creation_refusal(x, x.bucket_name or "")
        if reason:
            return _DECISIONS[Decision.DENY], reason
    decision = await decide(access)
    if decision is Decision.ALLOW:
        return _DECISIONS[decision], access.rule or "the owner has full access, or an ACL grants this"
    return _DECISIONS[decision], refusal(access)


async def _access(call: Call, identity: Identity, operation: Operation, resource: str) -> Access:
    """The access of a plain request for a resource. Raises IamError NoSuchEntity."""
    name, slash, key = resource.removeprefix(ARN).partition("/")
    x = _exchange(call, identity, operation)
    x.bucket_name = name
    x.key = key if slash else None
    bucket, record = await x.services.metadata.object(name, key)
    if bucket is None and operation.loads is not Load.NOTHING:
        raise IamError("NoSuchEntity", f"There is no bucket {name[:64]}.")
    if bucket is not None and record is not None:
        # A served bucket can have the ACL and tags of an object that another program has replaced.
        record = await current_row(x.services.objects, bucket, key)
    return Access(
        identity=identity,
        permission=operation.permission,
        bucket=bucket,
        object=record,
        key=x.key,
        exchange=x,
    )


def _exchange(call: Call, identity: Identity, operation: Operation) -> Exchange:
    """A plain request with the client address of the simulation call."""
    x = Exchange()
    asking = call.x
    x.services = asking.services
    x.operation = operation
    x.now = asking.now
    x.method = operation.method
    x.scheme = asking.scheme
    x.client = asking.client
    x.host = asking.host
    x.headers = {"authorization": ""}
    x.query = {}
    x.raw_query = ""
    x.authentication = Authentication(identity=identity)
    return x


ACTIONS: dict[str, Action] = {
    "SimulatePrincipalPolicy": simulate_principal_policy,
    "SimulateCustomPolicy": simulate_custom_policy,
}
