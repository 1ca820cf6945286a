"""A call of IAM: its parameters, its caller, and the documents that it reads and changes."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, TypeAlias, TypeVar, cast

from bleepstore.access import Account, User
from bleepstore.auth.iam_rules import NAME, record_needs_key_level
from bleepstore.auth.users.iam_records import Entity, Named, UserRecord, key_document
from bleepstore.exchange import Exchange, Operation
from bleepstore.http.rehearsal_hooks import RehearsalHooks
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.metadata.commands.store_commands import KEY_LEVEL_DOCUMENT, WATCH_LEVEL_DOCUMENT

from bleepstore_iam.configured_users import ConfiguredUser, configured_users, first_account
from bleepstore_iam.iam_errors import IamError

E = TypeVar("E", bound=Named)

PATH = re.compile(r"/|/[!-~]{1,510}/")
MAX_ITEMS = 1000
"""Maximum length of a page. The default is 100."""


class Changes:
    """The documents that one call, or several together, have read and changed."""

    def __init__(self) -> None:
        self.unchanged: dict[str, int] = {}
        """The seq of each document that was read."""
        self.documents: dict[str, bytes | None] = {}

    async def write(self, x: Exchange) -> None:
        """Write the changed documents.

        Raises Refused IAM_CHANGED if another call was faster, and engine errors.
        """
        leniency = RehearsalHooks.of(x.services).leniency
        if leniency:
            prefix = key_document("")
            for name in self.documents:
                if name.startswith(prefix):
                    leniency.note_key(name.removeprefix(prefix))
        if self.documents:
            command = PutIamDocuments(
                id=x.services.new_id(), at=x.now, documents=self.documents, unchanged=self.unchanged
            )
            await x.services.metadata.apply(command)


class Call:
    """The context of a handler. Changes are written only by :meth:`commit`, all or none."""

    def __init__(
        self,
        x: Exchange,
        parameters: Mapping[str, str],
        operations: Sequence[Operation] = (),
        changes: Changes | None = None,
    ) -> None:
        """Begin a call on top of the ``changes`` of earlier calls.

        ``operations`` has the rows of S3's operations, with their permissions.
        """
        self.x = x
        self.operations = operations
        self.parameters = parameters
        self._changes = changes or Changes()
        self._documents: dict[str, bytes | None] = {}
        self._changed: list[Named] = []

    @property
    def account(self) -> Account:
        """The account that the users belong to."""
        return self.x.services.accounts.first

    @property
    def user(self) -> User | None:
        """The calling user; ``None`` if an account itself calls."""
        return self.x.identity.user

    @property
    def user_name(self) -> str:
        """The name of the user in the call; by default the calling user."""
        if "UserName" not in self.parameters and self.user is not None:
            return self.user.name
        return self.parameter("UserName")

    # --- parameters -------------------------------------------------------------------------------------

    def parameter(self, name: str, pattern: re.Pattern[str] = NAME) -> str:
        """A required parameter. Raises IamError ValidationError."""
        value = self.parameters.get(name, "")
        if not pattern.fullmatch(value):
            message = f"The specified value for {name} is invalid or missing."
            if pattern is NAME:
                message += " Use only the characters A-Z, a-z, 0-9 and _+=,.@- (at most 128)."
            raise IamError("ValidationError", message)
        return value

    @property
    def path(self) -> str:
        """The parameter ``Path``. Raises IamError ValidationError."""
        return self.parameter("Path", PATH) if "Path" in self.parameters else "/"

    def listed(self, name: str, member: str = "") -> list[str]:
        """A list parameter. ``member``: the name of a member, if the items are structures."""
        end = f".{member}" if member else ""
        values = list[str]()
        while (value := self.parameters.get(f"{name}.member.{len(values) + 1}{end}")) is not None:
            values.append(value)
        return values

    # --- pages ------------------------------------------------------------------------------------------

    @property
    def marker(self) -> str:
        """The last name of the previous page; ``""`` for the first page."""
        return self.parameters.get("Marker", "")

    @property
    def limit(self) -> int:
        """The maximum length of the page. Raises IamError ValidationError."""
        text = self.parameters.get("MaxItems", "100")
        if not (text.isascii() and text.isdecimal() and len(text) < 10 and 1 <= int(text) <= MAX_ITEMS):
            raise IamError("ValidationError", f"MaxItems must be between 1 and {MAX_ITEMS}.")
        return int(text)

    def page(self, element: str, items: Mapping[str, Any]) -> dict[str, Any]:
        """The requested page of a list. ``items``: the items in the form of replies, by their sort key."""
        rest = sorted(name for name in items if name > self.marker)
        names = rest[: self.limit]
        following = {"Marker": names[-1]} if len(rest) > len(names) else {}
        return {element: [items[name] for name in names], "IsTruncated": bool(following), **following}

    # --- documents --------------------------------------------------------------------------------------

    async def body(self, name: str) -> bytes | None:
        """The content of a document. :meth:`commit` fails if the document has changed by then."""
        if name in self._changes.documents:
            return self._changes.documents[name]
        document = await self.x.services.metadata.iam_document(name)
        # The first read counts, because the call was authorized with it.
        self._changes.unchanged.setdefault(name, 0 if document is None else document.seq)
        return None if document is None else document.body

    async def find(self, kind: type[E], name: str) -> E | None:
        """A user, a group or a managed policy."""
        body = await self.body(kind.document(name))
        if body is not None:
            return kind.load(body)
        if kind is not UserRecord:
            return None
        users = (user for user in configured_users(self.x.services) if user.name.lower() == name.lower())
        return cast("E | None", next(users, None))

    async def get(self, kind: type[E], name: str | None = None) -> E:
        """A user or group that must exist. By default it is the one that the call names.

        Raises IamError NoSuchEntity, ValidationError.
        """
        name = self.parameter(f"{kind.kind.title()}Name") if name is None else name
        entity = await self.find(kind, name)
        if entity is None:
            raise IamError("NoSuchEntity", f"The {kind.kind} with name {name} cannot be found.")
        return entity

    async def named_user(self) -> UserRecord:
        """The user that the call names, or else the caller. Raises IamError as :meth:`get` does."""
        if self.user is None and "UserName" not in self.parameters:
            return first_account(self.x.services)
        return await self.get(UserRecord, self.user_name)

    async def change(self, kind: type[E], name: str | None = None) -> E:
        """Read an entity like :meth:`get`, to change it. :meth:`commit` writes its final state.

        Also raises IamError UnmodifiableEntity.
        """
        entity = await self.get(kind, name)
        if isinstance(entity, ConfiguredUser):
            text = (
                f"{entity.name} is an account defined in the server's configuration (auth.users): change it "
                "there."
            )
            raise IamError("UnmodifiableEntity", text)
        self.keep(entity)
        return entity

    def keep(self, entity: Named) -> None:
        """Let :meth:`commit` write a user, group or managed policy in its final state."""
        self._changed.append(entity)

    async def create(self, entity: Named) -> None:
        """Add a user, group or managed policy. Raises IamError EntityAlreadyExists."""
        await self._check_free(type(entity), entity.name)
        self.keep(entity)

    async def rename(self, entity: Named) -> None:
        """Set the new name and path of a user or group from :meth:`change`, if the call has them."""
        old = entity.name
        parameter = f"New{entity.kind.title()}Name"
        self.put_body(entity.document(old), None)  # if the name stays, `stage` writes this document again
        if parameter in self.parameters:
            entity.name = self.parameter(parameter)
            if entity.name.lower() != old.lower():
                await self._check_free(type(entity), entity.name)
        if "NewPath" in self.parameters:
            entity.path = self.parameter("NewPath", PATH)

    def delete(self, entity: Named) -> None:
        """Delete a user, group or managed policy from :meth:`change`."""
        self._changed.remove(entity)
        self.put_body(entity.document(entity.name), None)

    def put_body(self, name: str, body: bytes | None) -> None:
        """Set the content of a document; ``None``: delete it."""
        self._documents[name] = body

    async def _check_free(self, kind: type[Named], name: str) -> None:
        if await self.find(kind, name) is not None:
            raise IamError("EntityAlreadyExists", f"{kind.kind.title()} with name {name} already exists.")

    def stage(self) -> None:
        """Add the changes to those of earlier calls."""
        changed = {entity.document(entity.name): entity.dump() for entity in self._changed}
        if any(map(record_needs_key_level, self._changed)):
            changed[KEY_LEVEL_DOCUMENT] = b""
        if any(map(_needs_watch_level, self._changed)):
            changed[WATCH_LEVEL_DOCUMENT] = b""
        self._changes.documents |= {**self._documents, **changed}

    async def commit(self) -> None:
        """Write the changes. Raises Refused IAM_CHANGED if another call was faster, and engine errors."""
        self.stage()
        await self._changes.write(self.x)


def _needs_watch_level(entity: Named) -> bool:
    """Whether it has a field that needs feature level 13."""
    if isinstance(entity, UserRecord) and any(key.name or key.description for key in entity.keys):
        return True
    return isinstance(entity, Entity) and entity.disabled


Result: TypeAlias = "Mapping[str, Any] | None"
"""Members of a result by their names in the SDK's model. Lists are written with ``member`` elements."""
Action: TypeAlias = "Callable[[Call], Awaitable[Result]]"
