"""The users of the first account, with their secret keys and policies."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, NamedTuple

from bleepstore._time_units import DAY
from bleepstore.access import Account, PolicyText, User, UserKey
from bleepstore.auth.users.key_file import KeyFile
from bleepstore.http.dates import iso_time
from bleepstore.metadata import MetadataBusy, MetadataEngine, MetadataFull, MetadataUnavailable, Refused
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.metadata.iam_cache import IamCache
from bleepstore.problems import Problem
from bleepstore.secret import Secret
from bleepstore.settings import IamUserSettings

if TYPE_CHECKING:
    from bleepstore.auth.users.iam_records import Entity, GroupRecord, KeyRecord, UserRecord

MAX_NAMES = 10
"""Maximum number of users in a log line."""
APPLIED = "configured/"
"""Prefix of the documents with the applied entries of the settings ``users``, ``groups`` and ``policies``."""


class _WithoutSecret(NamedTuple):
    """The names of users who cannot sign, by the place that lacks their secret key."""

    key_file: list[str]
    configuration: list[str]


class StoredUsers:
    def __init__(
        self,
        metadata: MetadataEngine,
        account: Account,
        key_file: KeyFile,
        *,
        region: str,
        new_id: Callable[[], str],
        configured: Sequence[IamUserSettings] = (),
    ) -> None:
        # `region` is shown as the region in which a key was last used. `configured` is the setting `users`.
        self.configure(configured)
        self._metadata = metadata
        self._region = region
        self._new_id = new_id
        self._account = account
        self._key_file = key_file
        self._used: dict[str, int] = {}
        """Day of the last use of each access key, as far as this process knows."""
        self._writes: set[asyncio.Task[None]] = set()
        self._without_key = IamCache[frozenset[str], _WithoutSecret]()
        """The users who cannot sign, by the names of the keys in the file."""
        self._group_documents: dict[str, str] = {}
        """The name of each group's document by the id of the group, when all groups were last read."""

    async def credentials(self, access_key: str) -> tuple[User, Secret] | None:
        key = await self.key(access_key)
        if key is None:
            return None
        if key.expires or key.policy:  # the result cannot carry these limits, so the caller would ignore them
            return None
        return key.user, key.secret

    async def key(self, access_key: str) -> UserKey | None:
        # Imported here: most servers have no users.
        from bleepstore.auth.users.iam_records import UserRecord, key_document

        owner = await self._metadata.iam_document(key_document(access_key))
        if owner is None:
            return None
        document = await self._metadata.iam_document(UserRecord.document(owner.body.decode()))
        if document is None:
            return None

        record = UserRecord.load(document.body)
        key = next((key for key in record.keys if key.id == access_key and key.active), None)
        if key is None:
            return None
        secret = self.secret_of(key)
        if not secret or record.disabled:
            return None
        policy = PolicyText("the policy of the access key", key.policy) if key.policy else None
        return UserKey(await self._user(record), secret, owner.seq, key.expires, policy)

    def configure(self, users: Sequence[IamUserSettings]) -> None:
        """Take the secret keys of the setting ``users``."""
        self._configured = {key.access_key: key.secret_key for user in users for key in user.key_pairs}

    def secret_of(self, key: KeyRecord) -> Secret | None:
        """The secret key, from the key file or else the configuration; ``None`` if neither has it."""
        stored = self.stored_secret(key)
        if stored:
            return stored
        return self._configured.get(key.id) if key.configured else None

    def stored_secret(self, key: KeyRecord) -> Secret | None:
        """The secret key from the record and the key file alone."""
        if key.sealed:
            return self._key_file.decrypt(key.id, key.sealed, key.made_from)
        return self._key_file.secret(key.id, key.salt, key.made_from)

    async def user(self, name: str) -> User | None:
        from bleepstore.auth.users.iam_records import UserRecord

        document = await self._metadata.iam_document(UserRecord.document(name))
        if document is None:
            return None
        return await self._user(UserRecord.load(document.body))

    async def _user(self, record: UserRecord) -> User:
        boundary = None
        if record.boundary:
            from bleepstore.auth.users.attached_policies import limiting_policy

            boundary = await limiting_policy(record.boundary, "permissions boundary", self._metadata)
        return User(
            name=record.name,
            id=record.id,
            arn=record.arn(self._account.number),
            policies=await self._policies(record),
            boundary=boundary,
            tags=record.tags,
        )

    async def _policies(self, user: UserRecord) -> tuple[PolicyText, ...]:
        """The policies of a user and its groups, both inline and managed."""
        holders: list[Entity] = [user]
        if user.groups:
            holders += await self.groups(set(user.groups))
        enabled = [holder for holder in holders if not holder.disabled]
        disabled = [holder for holder in holders if holder.disabled]

        texts = await self._policies_of(enabled)
        if disabled:
            from bleepstore.auth.users.attached_policies import only_denies

            # A disabled group grants nothing, but its denies still apply.
            for text in await self._policies_of(disabled):
                denies = only_denies(text)
                if denies is not None:
                    texts.append(denies)
        return tuple(texts)

    async def _policies_of(self, holders: Sequence[Entity]) -> list[PolicyText]:
        texts = [
            PolicyText(f"policy {name} of {holder.kind} {holder.name}", document)
            for holder in holders
            for name, document in holder.policies.items()
        ]
        attached = dict.fromkeys(item for holder in holders for item in holder.attached)
        if attached:
            from bleepstore.auth.users.attached_policies import attached_policy

            managed = [await attached_policy(item, self._metadata) for item in attached]
            texts += [text for text in managed if text is not None]
        return texts

    async def groups(self, ids: set[str]) -> list[GroupRecord]:
        """The groups with these ids, sorted by name. Reads all groups only if one is new or renamed."""
        from bleepstore.auth.users.iam_records import GroupRecord, all_of

        groups = []
        known_names = {self._group_documents[id_] for id_ in ids if id_ in self._group_documents}
        for name in sorted(known_names):
            document = await self._metadata.iam_document(name)
            if document is not None:
                groups.append(GroupRecord.load(document.body))
        if {group.id for group in groups} == ids:
            return groups
        groups = []
        documents = {}
        async for group in all_of(GroupRecord, self._metadata):
            documents[group.id] = group.document(group.name)
            if group.id in ids:
                groups.append(group)
        self._group_documents = documents
        return groups

    async def unable_to_sign(self) -> str | None:
        """A log line with the users who cannot sign, because their secret key is not available."""
        names = await self._without_secret()
        lines = []
        if names.key_file:
            fault = self._key_file_fault(names.key_file)
            lines.append(f"{fault}. Restore the file, or create new access keys for them")
        if names.configuration:
            fault = _configuration_fault(names.configuration)
            lines.append(f"{fault}. Add them to `users` again, or remove them")
        return ". ".join(lines) or None

    async def problems(self) -> Sequence[Problem]:
        """The problems of users without a usable secret, for ``bleepstore status``."""
        names = await self._without_secret()
        problems = []
        if names.key_file:
            source = "from another node or " if self._metadata.replicated else ""
            remedy = (
                f"Restore the file {source}from your copy; no restart is needed. If it is lost, remove the "
                "access keys of these users with `bleepstore user key NAME --remove ACCESS_KEY`, and create "
                "new ones with `bleepstore user key NAME`."
            )
            text = f"{self._key_file_fault(names.key_file)}."
            problems.append(
                Problem(
                    kind="user-key-file", severity="critical", text=text, remedy=remedy, fails_requests=True
                )
            )
        if names.configuration:
            # The node stays ready. Otherwise a rolling restart with a new user would leave one ready node.
            text = f"{_configuration_fault(names.configuration)}."
            remedy = "Add them to `users` and restart, or delete them with `bleepstore user remove NAME`."
            problems.append(Problem(kind="user-not-configured", severity="warning", text=text, remedy=remedy))
        return problems

    def _key_file_fault(self, names: Sequence[str]) -> str:
        return (
            f"auth.key_file: {self._key_file.path} does not contain the key for these users, so they cannot "
            f"sign requests: {_listed(names)}"
        )

    async def _without_secret(self) -> _WithoutSecret:
        """The users without a secret key. Reads all users only if they or the key file have changed."""
        cached = self._without_key.entries(self._metadata)
        known = self._key_file.names()
        names = cached.get(known)
        if names is None:
            names = await self._read_without_secret(known)
            cached[known] = names
        return names

    async def _read_without_secret(self, known: frozenset[str]) -> _WithoutSecret:
        names = _WithoutSecret([], [])
        if not await self._has_users():
            return names
        from bleepstore.auth.users.iam_records import UserRecord, all_of

        async for user in all_of(UserRecord, self._metadata):
            keys = [key for key in user.keys if key.active and key.made_from not in known]
            # A configured key needs no key file while the configuration has its secret.
            unusable = [key for key in keys if not (key.configured and key.id in self._configured)]
            if any(key.sealed or not key.configured for key in unusable):
                names.key_file.append(user.name)
            if not user.disabled and any(key.configured and not key.sealed for key in unusable):
                names.configuration.append(user.name)
        return names

    async def _has_users(self) -> bool:
        return bool((await self._metadata.iam_documents("user/", limit=1)).entries)

    async def owners(self, access_keys: Iterable[str]) -> dict[str, str]:
        """The names of the users who have some of these access keys, by access key."""
        if not await self._has_users():
            return {}
        from bleepstore.auth.users.iam_records import key_document

        documents = {key: await self._metadata.iam_document(key_document(key)) for key in access_keys}
        return {key: document.body.decode() for key, document in documents.items() if document is not None}

    async def lacks_configured_keys(self) -> bool:
        """Whether an access key of the setting ``users`` is not in the store."""
        return bool(self._configured) and len(await self.owners(self._configured)) < len(self._configured)

    def note_use(self, access_key: str, service: str, now: int) -> None:
        """Record the day of the last use of a key, with one write for each key and day."""
        if self._used.get(access_key) != now // DAY:
            self._used[access_key] = now // DAY
            write = asyncio.get_running_loop().create_task(self._write_use(access_key, service, now))
            self._writes.add(write)
            write.add_done_callback(self._writes.discard)

    def forget_uses(self) -> None:
        """Forget which uses :meth:`note_use` has recorded, after the store has lost these records."""
        self._used.clear()

    async def _write_use(self, access_key: str, service: str, now: int) -> None:
        from bleepstore.auth.users.iam_records import key_document, use_document

        key = key_document(access_key)
        name = use_document(access_key)
        day = iso_time(now)[:10]
        try:
            owner = await self._metadata.iam_document(key)
            last_use = await self._metadata.iam_document(name)
            is_recorded = last_use is not None and last_use.body >= day.encode()
            if owner is None or is_recorded:
                return  # the key was deleted, or another process was faster
            documents = {name: f"{day} {service} {self._region}".encode()}
            command = PutIamDocuments(
                id=self._new_id(), at=now, documents=documents, unchanged={key: owner.seq}
            )
            await self._metadata.apply(command)
        except (Refused, MetadataBusy, MetadataFull, MetadataUnavailable):
            self._used.pop(access_key, None)  # the next request tries it again

    def new_secret(self, access_key: str, salt: str) -> tuple[Secret, str]:
        """Derive a secret key with ``KeyFile.new_secret``. Raises KeyFileUnusable."""
        # In a cluster all nodes need the same file, so none of them may create one.
        return self._key_file.new_secret(access_key, salt, make=not self._metadata.replicated)

    def seal(self, access_key: str, secret: Secret) -> tuple[str, str]:
        """Encrypt a chosen secret key with ``KeyFile.encrypt``. Raises KeyFileUnusable."""
        return self._key_file.encrypt(access_key, secret, make=not self._metadata.replicated)

    async def encrypt_configured(self, access_key: str, secret: Secret) -> tuple[str, str]:
        """Encrypt like :meth:`seal`, but do not replace a lost key file that other users need."""
        if not self._key_file.names():
            without_secret = await self._without_secret()
            if without_secret.key_file:
                return self._key_file.encrypt(access_key, secret, make=False)
        return self.seal(access_key, secret)


def _configuration_fault(names: Sequence[str]) -> str:
    return (
        "users: these users can no longer sign requests, because their secret keys were only in the "
        f"configuration: {_listed(names)}"
    )


def _listed(names: Sequence[str]) -> str:
    more = f" and {len(names) - MAX_NAMES} more" if len(names) > MAX_NAMES else ""
    return ", ".join(names[:MAX_NAMES]) + more
