"""Dialects: the rules of another S3 server, for a store whose programs were written for that server.

A plugin returns a :class:`DialectSpec` from the hook ``bleepstore_dialects``, and the setting
``server.dialect`` chooses it. The store records the name, and then opens only if a plugin has this dialect.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeAlias

if TYPE_CHECKING:
    from bleepstore.access import Identity

_Access: TypeAlias = Any
"""A :class:`bleepstore.exchange.Access`. That module imports this one."""
ConditionValue: TypeAlias = "str | tuple[str, ...] | None"
"""The value of a condition key in a request, or its set of values; ``None`` if the request lacks the key."""


class PolicyCondition(Protocol):
    """One operator with one key in the ``Condition`` of a statement."""

    @property
    def operator(self) -> str:
        """The operator's name without ``IfExists`` and set operator, such as ``StringNotLike``."""

    @property
    def key(self) -> str:
        """The key in lower case, except the name of a tag after its slash."""

    @property
    def allow(self) -> bool:
        """Whether the statement is an allow."""

    @property
    def negated(self) -> bool:
        """Whether the name of the operator has ``Not``."""

    @property
    def match_all(self) -> bool:
        """Whether the operator begins with ``ForAllValues:``."""

    @property
    def if_exists(self) -> bool:
        """Whether the operator ends with ``IfExists``."""

    def holds_for(self, value: ConditionValue) -> bool:
        """The result by AWS's rules, if the key has this value."""

    def matches(self, value: str) -> bool:
        """Whether the value matches a value of the policy, before any negation."""

    def matching_texts(self, value: str) -> Iterator[str]:
        """The values of the policy that it matches, as they were written. This is slower."""


class Dialect:
    """Says where a store differs from AWS. The default of each member is AWS's rule.

    A server uses one object for all its requests. The methods must be fast, and must give the same results
    on all nodes of a cluster. A store without a dialect has ``None`` in ``Services.dialect``.
    """

    name: str = ""
    """The value of ``server.dialect``."""
    refused_key_prefix: str = ""
    """No request can name a key with this beginning. So a store with such keys cannot get the dialect."""
    has_acls: bool = True
    """If ``False``, ACLs grant nothing, uploads ignore their ACL headers, and no grant can be set."""
    has_open_overrides: bool = False
    """If ``True``, the ``response-*`` parameters of GetObject need no signature, and are sent as UTF-8."""
    bucket_suffix: str = ""
    """In the policies of users, a resource covers a bucket if it equals the ARN of the bucket, or matches the
    ARN followed by this text. With ``/``, ``BUCKET/*`` covers the bucket."""
    matches_bytes: bool = False
    """If ``True``, ``?`` in the resources and conditions of rewritten policies matches one byte of UTF-8."""
    bucket_policy_for_users: bool = True
    """If ``False``, a bucket policy allows nothing to the first account and its users, and denies them only
    what it denies to named principals."""
    hides_missing_keys: bool = True
    """If ``False``, the right to read a key is enough to get NoSuchKey, without the right to list."""
    lists_usable_buckets: bool = False
    """If ``True``, ListBuckets without ``s3:ListAllMyBuckets`` has the buckets that the caller may list or
    locate. The handler decides this, so exchange wrappers also get the requests that it refuses."""
    signed_operations: frozenset[str] = frozenset({"CreateMultipartUpload"})
    """No bucket policy can allow these operations to a request without a signature."""

    def policy_statements(
        self, policy: dict[str, Any], *, of_bucket: bool
    ) -> list[list[dict[str, Any]]] | None:
        """Translate each statement of a policy into statements of IAM with the same meaning.

        It is called when a policy is compiled, and must accept each policy that is valid for IAM. Raise
        S3Error MalformedPolicy for an invalid one. With the result ``None``, the policy is read as at AWS.
        """
        return None

    def required_actions(
        self, operation: str, needed: list[str], related: list[str]
    ) -> tuple[list[str], list[str]]:
        """The actions that must all be allowed, and further actions that must not be denied.

        The arguments are AWS's lists for one question of an operation such as ``CopyObject``. The first of
        ``needed`` is the action of the question.
        """
        return needed, related

    def stored_key(self, spelled: str) -> str:
        """The key that a request means by ``spelled``; empty if it names no object.

        It is called before authorization, and also for the prefixes under which the server writes reports.
        A second call must not change the result.
        """
        return spelled

    def check_new_key(self, key: str) -> None:
        """Check that clients may write this stored key.

        Raise S3Error to refuse it. Clients can still read and delete it.
        """

    def caller_name(self, access: _Access) -> str:
        """The value of ``${aws:username}`` in the policy of an access key or a session."""
        identity: Identity = access.identity
        return identity.access_key if identity.user is None else identity.user.name

    def condition_holds(self, condition: PolicyCondition, value: ConditionValue, access: _Access) -> bool:
        """Whether a request meets a condition. ``value``: the value of the key by AWS's rules.

        ``access`` is the :class:`bleepstore.exchange.Access` that is decided.
        """
        return condition.holds_for(value)


class DialectSpec(NamedTuple):
    """Registers a dialect.

    ``build`` is called only in a store with this dialect, so it should import the rules.
    """

    name: str
    build: Callable[[], Dialect]
