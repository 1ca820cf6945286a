"""The buckets and folders that the policies of a caller name: the reply of ListOwnFolders."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class OwnFolder:
    """A bucket or a folder in which the caller has permissions."""

    bucket: str
    prefix: str = ""
    """Ends with a slash. Empty for the whole bucket."""
    actions: frozenset[str] = frozenset()
    """Some of ``s3:ListBucket``, ``s3:GetObject``, ``s3:PutObject`` and ``s3:DeleteObject``."""

    @property
    def path(self) -> str:
        """The bucket with the prefix: ``lake/raw/``, or ``lake`` for a whole bucket."""
        return f"{self.bucket}/{self.prefix}" if self.prefix else self.bucket

    @property
    def may_list(self) -> bool:
        """Whether the caller may see the names of the objects."""
        return "s3:ListBucket" in self.actions

    @property
    def may_upload(self) -> bool:
        """Whether the caller may write objects."""
        return "s3:PutObject" in self.actions


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class OwnFolders:
    """What a key can reach. ``specs/access/iam.md#own-folders`` describes the fields."""

    user: str | None = None
    """The name of the user; ``None`` for an account or a session."""
    actions: frozenset[str] = frozenset()
    """Some of ``s3:ListAllMyBuckets`` and ``s3:CreateBucket``."""
    folders: Sequence[OwnFolder] = ()
    patterns: Sequence[OwnFolder] = ()
    """The folders whose ``bucket`` has wildcards, such as ``team-*``."""
    parents: Sequence[str] = ()
    """The prefixes from the bucket down to the requested folder that the caller may list."""
    truncated: bool = False
    """The policies name more folders than the server checks."""

    @classmethod
    def from_reply(cls, reply: Mapping[str, Any]) -> OwnFolders:
        """Read the JSON object of the call."""

        def read(entry: Mapping[str, Any]) -> OwnFolder:
            actions = frozenset(entry["actions"])
            return OwnFolder(bucket=entry["bucket"], prefix=entry["prefix"], actions=actions)

        return cls(
            user=reply["user"],
            actions=frozenset(reply["actions"]),
            folders=tuple(map(read, reply["folders"])),
            patterns=tuple(map(read, reply["patterns"])),
            parents=tuple(reply["parents"]),
            truncated=reply["truncated"],
        )

    def listable_path(self) -> str | None:
        """A path that the caller may list, such as ``lake/raw/``; ``""`` for the list of buckets."""
        if "s3:ListAllMyBuckets" in self.actions:
            return ""
        listable = [one for one in self.folders if one.may_list and one.prefix.isprintable()]
        folder = max(listable, key=lambda one: len(one.actions), default=None)
        return None if folder is None else f"{folder.bucket}/{folder.prefix}"

    def upload_path(self) -> str | None:
        """A folder to which the caller may upload. It has the placeholder ``BUCKET`` for a pattern."""
        targets = [(one.bucket, one) for one in self.folders] + [("BUCKET", one) for one in self.patterns]
        for bucket, folder in targets:
            if folder.may_upload and folder.prefix.isprintable():
                return f"{bucket}/{folder.prefix}"
        return None

    def list_command(self) -> str | None:
        """The ``aws s3 ls`` for :meth:`listable_path`, quoted for a shell."""
        if (path := self.listable_path()) is None:
            return None
        return f"aws s3 ls {shlex.quote(f's3://{path}')}" if path else "aws s3 ls"
