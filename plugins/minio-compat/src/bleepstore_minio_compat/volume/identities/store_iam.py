"""IAM of the store that an import has opened, called as the first account."""

from __future__ import annotations

import os
import secrets
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, TypeAlias, TypeVar
from urllib.parse import unquote

from bleepstore.access import Authentication, Identity
from bleepstore.admin_calls import Json
from bleepstore.backups.needed_files import KEY_FILE_INSIDE
from bleepstore.exchange import Exchange, Services
from bleepstore.settings import Settings
from bleepstore.signed_apis import Iam, with_iam
from bleepstore.storage.disk_files import write_file

from bleepstore_minio_compat.admin.entities import keys_of, policy_names
from bleepstore_minio_compat.admin.minio_errors import ignored
from bleepstore_minio_compat.volume.format.identity_files import Key

T = TypeVar("T")
Change: TypeAlias = Callable[..., Awaitable[object]]
"""Runs an action of IAM, as ``Iam.call``."""
_MISSING = ("NoSuchEntity", "ValidationError")


class StoreIam:
    def __init__(self, settings: Settings, services: Services | None, *, dry_run: bool) -> None:
        # `services` is None for a dry run without a store.
        self._services = services
        self._dry_run = dry_run
        # A dry run neither creates the store nor turns the dialect on.
        if services is None:
            dialect = settings.server.dialect or settings.server.new_store_dialect
        elif services.dialect is None:
            dialect = settings.server.dialect if dry_run else ""
        else:
            dialect = services.dialect.name
        self.has_dialect = dialect == "minio"

    async def write(self, work: Callable[[Change], Awaitable[T]]) -> T:
        """Write all changes of ``work`` or none. Raises S3Error, and the errors of the engine."""
        if self._dry_run:
            return await work(_no_change)
        return await with_iam(self._exchange(), lambda iam: work(iam.call))

    def policy_arn(self, name: str) -> str:
        return f"arn:aws:iam::{self._services and self._services.accounts.first.number}:policy/{name}"

    async def policy(self, name: str) -> str | None:
        """The document in effect."""
        arn = self.policy_arn(name)
        reply = await self._read("ListPolicyVersions", PolicyArn=arn)
        if reply is None:
            return None
        default = next(version["VersionId"] for version in reply["Versions"] if version["IsDefaultVersion"])
        reply = await self._read("GetPolicyVersion", PolicyArn=arn, VersionId=default)
        return None if reply is None else unquote(reply["PolicyVersion"]["Document"])

    async def group(self, name: str) -> Json | None:
        """The element of GetGroup, with the names of its ``Policies``."""
        reply = await self._read("GetGroup", GroupName=name, MaxItems="1")
        if reply is None:
            return None
        return {**reply["Group"], "Policies": await self._policies("Group", name)}

    async def user(self, name: str) -> Json | None:
        """The element of GetUser, with the names of its ``Policies`` and ``Groups``, and its ``Keys``."""
        reply = await self._read("GetUser", UserName=name)
        if reply is None:
            return None
        iam = Iam(self._exchange())
        groups = await iam.items("ListGroupsForUser", "Groups", UserName=name)
        return {
            **reply["User"],
            "Policies": await self._policies("User", name),
            "Groups": {group["GroupName"] for group in groups},
            "Keys": await keys_of(iam, name),
        }

    async def owner(self, access_key: str) -> str | None:
        """The user or account that has an access key."""
        reply = await self._read("GetAccessKeyLastUsed", AccessKeyId=access_key)
        return None if reply is None else str(reply["UserName"])

    async def has_other_secret(self, key: Key) -> bool:
        """Whether the access key is active here, with another secret key."""
        assert self._services is not None
        assert self._services.users is not None
        stored = await self._services.users.key(key.access_key)
        return stored is not None and not stored.secret.matches(key.secret_key.reveal())

    async def key_file_fault(self) -> str:
        """Why secret keys cannot be stored so that the server can read them; otherwise ``""``."""
        services = self._services
        if services is None or services.users is None:
            return ""
        if services.metadata.replicated and services.settings.auth.key_file is None:
            return "auth.key_file: must be set in a cluster"
        fault = await services.users.unable_to_sign() or ""
        return fault.partition(". Restore")[0] if fault.startswith("auth.key_file") else ""

    def create_key_file(self) -> Path | None:
        """Create the key file as ``bleepstore server`` does, unless the store has one. Raises OSError.

        Each command finds it in the data directory, even if that is later mounted in a container.
        """
        services = self._services
        if self._dry_run or services is None or services.directory is None or services.settings.auth.key_file:
            return None
        directory = services.directory.absolute()
        path = directory / KEY_FILE_INSIDE
        if not os.path.lexists(f"{directory}.key") and not os.path.lexists(path):
            with suppress(FileExistsError):  # a running server was faster
                write_file(path, f"{secrets.token_hex(32)}\n".encode(), replace=False)
                return path
        return None

    async def _policies(self, kind: str, name: str) -> set[str]:
        return set((await policy_names(Iam(self._exchange()), kind, name)).split(",")) - {""}

    async def _read(self, action: str, **parameters: str) -> Any:
        if self._services is not None:
            with ignored(*_MISSING):
                return await Iam(self._exchange()).call(action, **parameters)
        return None

    def _exchange(self) -> Exchange:
        assert self._services is not None
        x = Exchange()
        x.services = self._services
        x.method = "POST"
        x.now = self._services.clock()
        x.authentication = Authentication(identity=Identity(account=self._services.accounts.first))
        return x


async def _no_change(action: str, **parameters: str) -> None:
    """An action in a dry run."""
