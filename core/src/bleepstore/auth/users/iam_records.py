"""How the metadata stores users, groups and policies: as JSON documents with these names.

::

    user/alice       a user with its access keys and inline policies
    key/AKIA...      the name of the user who has this access key; each write ends the key's sessions
    used/AKIA...     the day on which it was used last
    group/writers    a group with its inline policies
    policy/lake      a managed policy with its versions
    configured/...   what the configuration has applied (:mod:`bleepstore.app.provisioning.user_changes`)
    imported/...     what imports of MinIO's volumes have added, even if it was removed later
    session-tag/...  a tag key in a session policy of a gateway (:mod:`bleepstore.objects.restricting_tags`)

IAM ignores the case of names, so the names of documents are in lower case. Times are milliseconds since 1970.

``attached`` of a user or a group lists managed policies: a built-in policy by its ARN, any other by
``ARN#ID``. Because of the id, a new policy with the name of a deleted one gives no permissions. The
permissions boundary of a user is an item of the same list, with the prefix :data:`BOUNDARY`. An item that
the server does not know denies everything, whereas a boundary in a document of its own could be overlooked.

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html
"""

from __future__ import annotations

import json
import re
from collections.abc import AsyncIterator
from dataclasses import asdict, dataclass, field
from typing import Any, ClassVar, Self, TypeVar

from bleepstore.metadata import MetadataEngine
from bleepstore.turns import in_turns

BOUNDARY = "boundary:"
_NEWER_KEY_FIELDS = ("sealed", "expires", "policy", "configured", "name", "description")
"""They are stored only if they are set, because they need feature level 12 or 13."""
_OLDER_ACCESS_KEY = re.compile(r"[A-Za-z0-9_+=,.@-]+")
"""Other access keys need feature level 12."""


@dataclass(slots=True, kw_only=True)
class KeyRecord:
    """An access key. Its secret key needs ``auth.key_file`` (:mod:`bleepstore.auth.users.key_file`)."""

    id: str
    created: int
    salt: str
    made_from: str
    """Name of the key in the file."""
    active: bool = True
    sealed: str = ""  # "encrypted"; the name stays, because it is a key of the stored JSON
    """A chosen secret key, encrypted. Otherwise the secret key is derived from ``salt``."""
    expires: int | None = None
    policy: str = ""
    """A document that narrows the permissions of the user."""
    configured: bool = False
    """It is from the setting ``users``. Without ``sealed``, only the configuration has its secret key."""
    name: str = ""
    description: str = ""

    @property
    def needs_key_level(self) -> bool:
        """Whether this key needs feature level 12."""
        has_newer_field = any(getattr(self, name) for name in _NEWER_KEY_FIELDS)
        return has_newer_field or not _OLDER_ACCESS_KEY.fullmatch(self.id)


@dataclass(slots=True, kw_only=True)
class Named:
    """The common fields of users, groups and managed policies."""

    kind: ClassVar[str]

    name: str
    id: str
    """The id is unique: a new entity with the name of a deleted one gets another id."""
    created: int
    path: str = "/"

    @classmethod
    def document(cls, name: str) -> str:
        """The name of the document for the entity with this name."""
        return f"{cls.kind}/{name.lower()}"

    def arn(self, account: str) -> str:
        """The ARN in the account with this number."""
        return f"arn:aws:iam::{account}:{self.kind}{self.path}{self.name}"

    def dump(self) -> bytes:
        """The document."""
        return json.dumps(asdict(self), separators=(",", ":")).encode()

    @classmethod
    def load(cls, body: bytes) -> Self:
        """Read a document."""
        return cls(**json.loads(body))


@dataclass(slots=True, kw_only=True)
class VersionRecord:
    """A version of a managed policy."""

    id: str
    """``v1``, ``v2`` and so on. A number is never used again."""
    created: int
    document: str


@dataclass(slots=True, kw_only=True)
class PolicyRecord(Named):
    kind = "policy"

    description: str = ""
    tags: dict[str, str] = field(default_factory=dict)
    versions: list[VersionRecord]
    """The versions, the oldest first. There is at least one."""
    default: str = "v1"
    """The id of the version in effect."""
    last: int = 1
    """The highest version number ever used."""

    @property
    def text(self) -> str:
        """The document of the version in effect."""
        return next(version.document for version in self.versions if version.id == self.default)

    def attachment(self, account: str) -> str:
        """The item for this policy in ``attached``."""
        return f"{self.arn(account)}#{self.id}"

    @classmethod
    def load(cls, body: bytes) -> Self:
        """Read a document."""
        fields: dict[str, Any] = json.loads(body)
        return cls(**{**fields, "versions": [VersionRecord(**version) for version in fields["versions"]]})


def attached_arn(item: str) -> str:
    """The ARN of the policy that an item of ``attached`` names."""
    return item.rpartition("#")[0] or item


@dataclass(slots=True, kw_only=True)
class Entity(Named):
    """The common fields of users and groups."""

    policies: dict[str, str] = field(default_factory=dict)
    """Inline policies: documents by name."""
    attached: list[str] = field(default_factory=list)
    """Managed policies."""
    disabled: bool = False
    """A disabled user cannot sign with any key. A disabled group grants nothing, but its denies apply."""

    def dump(self) -> bytes:
        """The document."""
        return json.dumps(self._fields(), separators=(",", ":")).encode()

    def _fields(self) -> dict[str, Any]:
        fields = asdict(self)
        if not self.disabled:
            del fields["disabled"]  # the field needs feature level 13
        return fields


@dataclass(slots=True, kw_only=True)
class GroupRecord(Entity):
    """A group of users, with policies that apply to all of them."""

    kind = "group"


@dataclass(slots=True, kw_only=True)
class UserRecord(Entity):
    kind = "user"

    tags: dict[str, str] = field(default_factory=dict)
    groups: list[str] = field(default_factory=list)
    """Unique ids of groups: a new group with the name of a deleted one does not get its members."""
    keys: list[KeyRecord] = field(default_factory=list)
    boundary: str = ""
    """The permissions boundary, a managed policy that limits the permissions from all others.

    It has the form of an item of ``attached``.
    """

    def dump(self) -> bytes:
        """The document."""
        fields = self._fields()
        if boundary := fields.pop("boundary"):
            fields["attached"].append(BOUNDARY + boundary)
        fields["keys"] = [
            {name: value for name, value in key.items() if value or name not in _NEWER_KEY_FIELDS}
            for key in fields["keys"]
        ]
        return json.dumps(fields, separators=(",", ":")).encode()

    @classmethod
    def load(cls, body: bytes) -> Self:
        """Read a document."""
        fields: dict[str, Any] = json.loads(body)
        keys = [KeyRecord(**key) for key in fields.pop("keys")]
        boundary = next((item for item in fields["attached"] if item.startswith(BOUNDARY)), "")
        attached = [item for item in fields.pop("attached") if item != boundary]
        return cls(**fields, keys=keys, attached=attached, boundary=boundary.removeprefix(BOUNDARY))


def key_document(access_key: str) -> str:
    """The name of the document with the owner of an access key."""
    return f"key/{access_key}"


def use_document(access_key: str) -> str:
    """The name of the document with the last use of an access key."""
    return f"used/{access_key}"


E = TypeVar("E", bound=Named)


async def all_of(
    kind: type[E], metadata: MetadataEngine, after: str = "", *, naming: str = ""
) -> AsyncIterator[E]:
    """All users, groups or managed policies, sorted by name. ``after``: only those after this name.

    ``naming``: an id. Documents that do not contain it are skipped without being parsed.
    """
    wanted = naming.encode()
    prefix = kind.document("")
    last = kind.document(after)
    truncated = True
    while truncated:
        page = await metadata.iam_documents(prefix, after=last)
        truncated = page.truncated
        async for document in in_turns(page.entries):
            assert not isinstance(document, str)
            last = document.name
            if wanted in document.body:
                yield kind.load(document.body)
