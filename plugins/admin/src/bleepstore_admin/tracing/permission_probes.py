"""Asks the server's own decision about requests that are similar to a refused one.

A cause is computed without waiting, and the authorizers of plugins get no invented request. So an answer can
be unknown, and then nothing is claimed.
"""

from __future__ import annotations

from collections.abc import Coroutine, Iterable
from copy import copy
from dataclasses import replace
from typing import Any, TypeVar

from bleepstore.access import Decision, PolicyText
from bleepstore.auth.policies.acl_authorizer import AclAuthorizer
from bleepstore.auth.policies.decision import RefusedAccess, decide, decide_by_policies, refusal
from bleepstore.auth.policies.policy_authorizer import PolicyAuthorizer
from bleepstore.auth.policies.policy_language import Policy
from bleepstore.auth.policies.required_actions import required_actions
from bleepstore.auth.policies.user_policy import required_policies
from bleepstore.auth.policy_terms import ARN
from bleepstore.exchange import Access, Exchange

T = TypeVar("T")

MAX_PROBES = 24
MAX_WORK = 100_000
"""All probes for one cause may together cost this many comparisons with a plain pattern."""
_EVERYTHING = PolicyText("", '{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}')


def without_waiting(work: Coroutine[Any, Any, T]) -> T | None:
    """The result of a coroutine; ``None`` if it would wait. The built-in engines read single rows at once."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    work.close()
    return None


def _work(policies: Iterable[Policy | None], resource: str, x: Exchange) -> int:
    """An estimate for one decision. A wildcard within a pattern can search the resource or a header."""
    longest = max(map(len, (resource, x.raw_query, *x.headers.values())))
    work = 1
    for statement in (each for policy in policies if policy is not None for each in policy.statements):
        texts = [pattern.text for pattern in statement.resources.patterns]
        texts += (text for condition in statement.conditions for text in condition.texts)
        searches = sum(text.count("*", 0, -1) + text.count("?") for text in texts)
        work += 10 + len(statement.actions.patterns) + len(texts) + searches * (4 + longest // 50)
    return work


class Probes:
    """A refused access, the policies that decide about it, and a limited number of further questions."""

    def __init__(self, x: Exchange, refused: RefusedAccess) -> None:
        self.access = access = refused.access(x)
        self._outside = refused.resource
        self._is_pattern = refused.is_pattern
        identity = access.identity
        dialect = x.services.dialect
        name = dialect.caller_name(access) if dialect and identity.limits else None
        self.policies = list(required_policies(identity, dialect, name))
        """Each must allow a request. The last is the user's, if a user has signed."""
        self.bucket_policy: Policy | None = None
        for authorizer in x.services.authorizers:
            if isinstance(authorizer, PolicyAuthorizer):
                self.bucket_policy = without_waiting(authorizer.bucket_policy(access))
        required = without_waiting(required_actions(access, access.bucket)) if access.bucket else None
        self.needed = required[0] if required else [access.permission.action]
        work = _work((*self.policies, self.bucket_policy), self.resource, x)
        self.remaining = min(MAX_PROBES, MAX_WORK // work)
        self.is_costly = not self.remaining
        is_built_in = all(type(each) in (AclAuthorizer, PolicyAuthorizer) for each in x.services.authorizers)
        if identity.service is not None or not is_built_in:
            self.remaining = 0

    @property
    def is_outside(self) -> bool:
        """Whether the resource is neither a bucket nor an object."""
        return self._outside is not None

    @property
    def resource(self) -> str:
        """The ARN that policies are compared with."""
        access = self.access
        if self._outside is not None:
            return self._outside
        if access.bucket is None:
            return ARN + (access.exchange.bucket_name or "")
        return ARN + access.bucket.name + ("" if access.key is None else f"/{access.key}")

    @property
    def needed_resource(self) -> tuple[str, str]:
        """The literal part of the resource, and the ``*`` after it if the request needs all such names."""
        resource = self.resource
        if resource == ARN and not self.is_outside:  # the list of buckets
            return "", "*"
        has_wildcard = self._is_pattern or self.access.key_prefix is not None
        if has_wildcard and resource.endswith("*"):
            return resource.removesuffix("*"), "*"
        return resource, ""

    def decision(self, access: Access) -> Decision | None:
        """Decide about an access, and set ``access.rule``. Returns ``None`` if the decision is unknown."""
        if self.remaining <= 0:
            return None
        self.remaining -= 1
        access.rule = ""
        outside = self._outside
        return without_waiting(decide(access) if outside is None else decide_by_policies(access, outside))

    def allows(self, access: Access) -> bool:
        return self.decision(access) is Decision.ALLOW

    def refusal(self, access: Access) -> str:
        """Why an access is refused; empty if it is allowed, or if that is unknown."""
        if self.decision(access) in (None, Decision.ALLOW):
            return ""
        return refusal(replace(access, exchange=copy(access.exchange)))  # the request keeps its evidence

    def allowed_by(self, policy: Policy | None) -> list[str]:
        """The needed actions that one policy allows."""
        access = replace(self.access)
        resource = self.resource
        return [
            action
            for action in self.needed
            if policy is not None and policy.decide(access, [action], resource=resource) is Decision.ALLOW
        ]

    def grant_helps(self) -> bool:
        """Whether the access would be allowed if all policies of the caller had an allow for it."""
        identity = self.access.identity
        user = self.access.identity.user
        if user is not None:
            user = replace(user, policies=(*user.policies, _EVERYTHING), boundary=None)
        limits = tuple((*limit, _EVERYTHING) for limit in identity.limits)
        return self.allows(replace(self.access, identity=replace(identity, user=user, limits=limits)))
