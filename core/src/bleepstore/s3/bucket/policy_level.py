"""The feature level that a bucket policy needs."""

from __future__ import annotations

from bleepstore.auth.policies.actions import ACTIONS, OBJECT_ACTIONS
from bleepstore.auth.policies.bucket_policy import needs_watch_level
from bleepstore.auth.policies.policy_language import Policy, Statement
from bleepstore.auth.policy_terms import ARN
from bleepstore.http.wildcards import Names
from bleepstore.metadata._default_class import DEFAULT_CLASS_LEVEL_DOCUMENT
from bleepstore.metadata.commands.store_commands import KEY_LEVEL_DOCUMENT, WATCH_LEVEL_DOCUMENT

NEW_ACTIONS = frozenset(
    {"s3:getbucketdefaultstorageclass", "s3:getincompleteupload", "s3:putbucketdefaultstorageclass"}
)
"""The actions that need feature level 19."""
_OLD = Names(ACTIONS - NEW_ACTIONS)


def level_document(policy: Policy, bucket: str) -> str | None:
    """The document of ``PutIamDocuments`` that raises the store to the level of a valid policy."""
    if any(_is_new(statement, bucket) for statement in policy.statements):
        return DEFAULT_CLASS_LEVEL_DOCUMENT
    if needs_watch_level(policy):
        return WATCH_LEVEL_DOCUMENT
    return KEY_LEVEL_DOCUMENT if policy.needs_key_level else None


def _is_new(statement: Statement, bucket: str) -> bool:
    """Whether one of its patterns matches only new actions, or only those apply to its resources."""
    actions = statement.actions
    resources = statement.resources
    if not all(map(_OLD.has_match, actions.patterns)):
        return True
    if actions.negated or resources.negated:
        return False
    applies = {True: resources.has_keys(), False: resources.has(ARN + bucket)}
    old = _OLD.matching(actions.patterns)
    return any(applies.values()) and not any(applies[action in OBJECT_ACTIONS] for action in old)
