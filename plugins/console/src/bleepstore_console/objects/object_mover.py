"""Moves and copies one object, without replacing another one and without deleting a source that has changed.

A move is a RenameObject if the server can do that, otherwise a copy and a deletion. All writes have
conditions. Other servers may ignore or refuse these, so the objects are also read just before a write.
If a served folder refuses a rename, the move fails: a copy would lose the date, mode and owner of the file.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from bleepstore.client import Client, ClientError, Object
from bleepstore.client.move_checks import check_files

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.objects.multipart_copy import (
    TARGET_CONDITIONS,
    Location,
    Source,
    copy_in_parts,
    needs_parts,
)
from bleepstore_console.objects.object_properties import Properties, acl_headers

MAX_KEY = 1024
"""Bytes."""
LOCK = "x-amz-object-lock-"
ONLY_NEW = {"if-none-match": "*"}


class Written(NamedTuple):
    """The new object of a move or a copy."""

    etag: str
    modified: str = ""
    """The date of a copy in ISO 8601, if the server has named it."""


class NameTaken(ClientError):
    def __init__(self, target: Location) -> None:
        super().__init__(400, "ObjectExists", f"There already is an object with the name {target.key}.")


class SourceRemains(ClientError):
    """A move has copied the object, but not deleted it."""

    def __init__(self, target: Location, written: Written, cause: ClientError) -> None:
        message = f"The object was copied to {target.key}, but it could not be deleted here: {cause.message}"
        super().__init__(cause.status, cause.code, message)
        self.written = written


def changed() -> ClientError:
    return ClientError(412, "PreconditionFailed", "It has changed in the meantime.")


def check_length(key: str) -> None:
    """Check that a key is short enough for an object. Raises ClientError."""
    if len(key.encode()) > MAX_KEY:
        message = f"The new name with its folders would have more than {MAX_KEY:,} bytes."
        raise ClientError(400, "KeyTooLongError", message)


class Mover:
    """Moves and copies single objects.

    All methods raise ClientError. ``before_part`` can raise one to stop the copy of a large object.
    """

    def __init__(
        self, client: Client, *, is_bleepstore: bool, before_part: Callable[[], None] = lambda: None
    ) -> None:
        self.client = client
        self.is_bleepstore = self._can_rename = is_bleepstore
        self._before_part = before_part
        self._must_rename: bool | None = None

    async def find(self, location: Location) -> Source:
        """The object. If HeadObject needs a customer's key, it is taken from a listing and has no headers."""
        try:
            return Source(location.bucket, await self.client.head_object(*location))
        except ClientError as error:
            if error.status == 404:
                raise ClientError(404, "NoSuchKey", "It does not exist any more.") from error
            if error.status == 403:
                raise ClientError(403, "AccessDenied", "You may not read it.") from error
            if error.status == 400:
                for listed in (await self.client.list_objects(*location, limit=1)).objects:
                    if listed.key == location.key:
                        return Source(location.bucket, listed)
            raise

    async def existing(self, location: Location) -> Object | None:
        """The object, if it exists and the visitor may know it."""
        with suppress_error(403, 404):
            return (await self.find(location)).object
        return None

    async def move(self, source: Source, target: Location, *, replace: bool = False) -> Written:
        """Move an object with its ACL and lock. Raises NameTaken and SourceRemains."""
        check_length(target.key)
        if await self._rename(source, target, {} if replace else ONLY_NEW):
            return Written(source.object.etag)
        await self._check_distinct(source.location, target)
        if not replace:
            await self._check_free(target)
        headers = Properties(source.object).for_copy()
        # A user can move an object to another bucket without the permission to read ACLs.
        with suppress_error(*(() if source.bucket == target.bucket else (403,))):
            headers |= await acl_headers(self.client, *source.location)
        written = await self._write(source, target, headers if replace else headers | ONLY_NEW)
        try:
            await self.delete(source.location, source.object.etag)
        except ClientError as error:
            if error.status == 403 and not replace and await self._withdraw(source, target, written):
                raise ClientError(403, error.code, "You may not delete it.") from error
            raise SourceRemains(target, written, error) from error
        return written

    async def copy(self, source: Source, target: Location, *, replace: bool = False) -> Written:
        """Copy an object without its ACL and lock. Raises NameTaken."""
        check_length(target.key)
        if not replace:
            await self._check_free(target)
        headers = Properties(source.object).for_unlocked_copy()
        return await self._write(source, target, headers if replace else headers | ONLY_NEW)

    async def rewrite(self, source: Source, headers: Mapping[str, str]) -> None:
        """Copy an object or one of its versions onto its own key, with its ACL and lock."""
        acl: dict[str, str] = {}
        with suppress_error(*(() if self.is_bleepstore else (404,))):  # MinIO has none below a delete marker
            acl = await acl_headers(self.client, *source.location, source.version)
        await self._write(source, source.location, {**Properties(source.object).for_copy(), **acl, **headers})

    async def delete(self, location: Location, etag: str) -> None:
        """Delete an object unless it has another ETag."""
        try:
            if not self.is_bleepstore:
                await self._check_etag(location, etag)
            with suppress_error(501):
                reply = await self.client.request("DELETE", location.path, headers={"if-match": f'"{etag}"'})
                await reply.read()
                return
            await self._check_etag(location, etag)
            await self.client.delete_object(*location)
        except ClientError as error:
            if error.status == 412:
                raise changed() from error
            if error.status != 404:
                raise

    async def _check_etag(self, location: Location, etag: str) -> None:
        if (await self.find(location)).object.etag != etag:
            raise changed()

    async def _check_distinct(self, source: Location, target: Location) -> None:
        """Refuse a target that the server reads as the key of the source.

        With MinIO's rules, ``/a`` is ``a``. A move would copy the object onto itself and delete it.
        """
        if Location(target.bucket, target.key.lstrip("/")) == source and await self.existing(target):
            listed = (await self.client.list_objects(*target, limit=1)).objects
            if not listed or listed[0].key != target.key:
                raise ClientError(400, "InvalidRequest", "The server reads both names as the same key.")

    async def _check_free(self, target: Location) -> None:
        if await self.existing(target):
            raise NameTaken(target)

    async def _withdraw(self, source: Source, target: Location, written: Written) -> bool:
        """Delete the copy of an object that cannot be moved. Returns whether it is deleted."""
        try:
            await self._check_etag(source.location, source.object.etag)
            await self.delete(target, written.etag)
        except ClientError:
            return False
        return True

    async def _rename(self, source: Source, target: Location, condition: Mapping[str, str]) -> bool:
        """Try to rename an object. Returns False if the object must be copied."""
        is_locked = any(name.startswith(LOCK) for name in source.object.headers)  # a rename drops the lock
        if not self._can_rename or source.bucket != target.bucket or is_locked:
            return False
        headers = {**condition, "x-amz-rename-source-if-match": f'"{source.object.etag}"'}
        try:
            await self.client.rename_object(*source.location, target.key, headers)
        except ClientError as error:
            if error.status == 412:
                await self._check_etag(source.location, source.object.etag)
                raise NameTaken(target) from error
            # A copy can need fewer permissions.
            if error.code not in ("NotImplemented", "AccessDenied") or await self._renames_files():
                raise
            if error.code == "NotImplemented":
                self._can_rename = False
            return False
        return True

    async def _renames_files(self) -> bool:
        if self._must_rename is None:
            files = await check_files(self.client)
            self._must_rename = files.serves_folder and not files.copying
        return self._must_rename

    async def _write(self, source: Source, target: Location, headers: Mapping[str, str]) -> Written:
        if not source.object.headers:
            message = "It is encrypted with a customer's key, which the console does not have."
            raise ClientError(400, "InvalidRequest", message)
        try:
            return await self._send_copy(source, target, headers)
        except ClientError as error:
            unconditional = {name: text for name, text in headers.items() if name not in TARGET_CONDITIONS}
            if error.status == 501 and unconditional != headers:
                if "if-none-match" in headers:
                    with suppress_error(404):  # without the condition, a hidden object must stop the copy
                        await self.find(target)
                        raise NameTaken(target) from error
                return await self._write(source, target, unconditional)
            if error.status != 412:
                raise
            if "if-none-match" in headers and source.version is None:
                await self._check_etag(source.location, source.object.etag)
                raise NameTaken(target) from error
            raise changed() from error

    async def _send_copy(self, source: Source, target: Location, headers: Mapping[str, str]) -> Written:
        if needs_parts(source):
            await copy_in_parts(self.client, source, target, headers, self._before_part)
            copy = await self.existing(target)
            return Written(copy.etag if copy and copy.size == source.object.size else "unknown")
        result = await self.client.document("PUT", target.path, headers={**headers, **source.headers()})
        return Written(
            (result.findtext("{*}ETag") or "").strip('"'), result.findtext("{*}LastModified") or ""
        )
