"""The dialect that ``server.dialect: minio`` chooses. The files next to this one have its rules."""

from __future__ import annotations

from functools import cache
from typing import Any

from bleepstore.dialects import ConditionValue, Dialect, PolicyCondition
from bleepstore.exchange import Access

from bleepstore_minio_compat.dialect import conditions, key_spelling


@cache
def _actions() -> Any:
    # Only policies need this module. An import statement would slow each of their requests.
    from bleepstore_minio_compat.dialect import actions

    return actions


class MinioDialect(Dialect):
    """A store with this dialect gives no more access than MinIO, and programs for MinIO work with it."""

    name = "minio"
    refused_key_prefix = "/"
    bucket_suffix = "/"
    matches_bytes = True
    bucket_policy_for_users = False
    hides_missing_keys = False
    lists_usable_buckets = True
    signed_operations = frozenset({"PostObject", "PutObjectRetention"})
    has_acls = False
    has_open_overrides = True

    def stored_key(self, spelled: str) -> str:
        return key_spelling.stored_key(spelled)

    def check_new_key(self, key: str) -> None:
        key_spelling.check_new_key(key)

    def policy_statements(self, policy: dict[str, Any], *, of_bucket: bool) -> list[list[dict[str, Any]]]:
        from bleepstore_minio_compat.dialect import policies  # a store without policies saves its memory

        return policies.policy_statements(policy, of_bucket=of_bucket)

    def required_actions(
        self, operation: str, needed: list[str], related: list[str]
    ) -> tuple[list[str], list[str]]:
        required: tuple[list[str], list[str]] = _actions().required_actions(operation, needed, related)
        return required

    def caller_name(self, access: Access) -> str:
        return conditions.caller_name(access)

    def condition_holds(self, condition: PolicyCondition, value: ConditionValue, access: Access) -> bool:
        return conditions.condition_holds(condition, value, access)
