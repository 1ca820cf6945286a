"""The rules that users of the configuration share with users of the IAM API."""

from __future__ import annotations

import base64
import re
import secrets

from bleepstore.auth.policies.user_policy import needs_key_level
from bleepstore.auth.users.iam_records import Entity, Named, PolicyRecord, UserRecord

MAX_ADDED_KEYS = 100
"""AddAccessKey refuses a user with this many keys."""
MAX_KEY_POLICIES = 128 * 1024
"""Maximum length of the policies of all keys of a user together, in characters."""

MAX_ATTACHED = 20
"""Maximum number of policies attached to a user or a group. AWS raises its quota of 10 to 20 on request."""

MAX_INLINE_POLICIES = 20 * 1024
"""Maximum length of all inline policies of a user or a group together, in characters."""

MAX_MANAGED_POLICY = 6144
"""Maximum length of a version of a managed policy in characters, without white space."""

MAX_VERSIONS = 5
"""Maximum number of versions of a managed policy."""

NAME = re.compile(r"[A-Za-z0-9_+=,.@-]{1,128}")
"""The name of a user, a group or a policy must match this pattern."""


def new_id(prefix: str) -> str:
    """A unique id of 20 characters: four letters for the type, and 80 random bits.

    Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_identifiers.html#identifiers-unique-ids
    """
    return prefix + base64.b32encode(secrets.token_bytes(10)).decode()


def record_needs_key_level(entity: Named) -> bool:
    """Whether it has a key or a policy that needs feature level 12."""
    if isinstance(entity, PolicyRecord):
        return any(needs_key_level(version.document) for version in entity.versions)
    if isinstance(entity, UserRecord) and any(key.needs_key_level for key in entity.keys):
        return True
    return isinstance(entity, Entity) and any(map(needs_key_level, entity.policies.values()))
