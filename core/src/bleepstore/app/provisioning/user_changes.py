"""Applies one entry of the settings ``users``, ``groups`` or ``policies``.

The store remembers what was applied, in a document next to each record::

    configured/user/app        {"id": ..., "inline": {...}, "attached": [...], "groups": [...], "keys": [...]}
    configured/group/writers   the same without "groups" and "keys"
    configured/policy/lake     {"id": ..., "document": ...}

Each also has the ``source`` of its entry. ``removed`` marks an entry whose removal was applied, and
``disabled`` says that the removal has disabled its user or group.

Only the differences from that document are applied, so changes that were made with IAM stay. ``keys`` has
only access keys. The record of a key has the mark ``configured``, and is compared with the configuration.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Sequence, Set
from contextlib import suppress
from typing import Any, TypeVar

from bleepstore.app.provisioning.entry_sources import Undeclared, is_present, source_of
from bleepstore.app.provisioning.policy_statements import read_policy, statement_changes
from bleepstore.app.provisioning.removed_users import (
    KINDS,
    SETTINGS,
    current_name,
    grants_something,
    without_allows,
)
from bleepstore.auth.iam_rules import MAX_VERSIONS, new_id, record_needs_key_level
from bleepstore.auth.users.built_in_policies import MANAGED
from bleepstore.auth.users.iam_records import (
    Entity,
    GroupRecord,
    KeyRecord,
    Named,
    PolicyRecord,
    UserRecord,
    VersionRecord,
    attached_arn,
    key_document,
    use_document,
)
from bleepstore.auth.users.key_file import KeyFileUnusable
from bleepstore.auth.users.stored_users import APPLIED, StoredUsers
from bleepstore.config.user_checks import INLINE_POLICY, expiry_of, grants_of
from bleepstore.exchange import Services
from bleepstore.metadata import Reason, Refused
from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.metadata.commands.store_commands import KEY_LEVEL_DOCUMENT, WATCH_LEVEL_DOCUMENT
from bleepstore.settings import AccessKeySettings, GroupSettings, IamUserSettings

N = TypeVar("N", bound=Named)

log = logging.getLogger("bleepstore")


class EntryChange:
    """The changes for one entry. :meth:`commit` writes all or none of them."""

    def __init__(self, services: Services, *, is_preview: bool = False) -> None:
        """``is_preview``: the changes will not be committed, so no key file may be created for them."""
        self._services = services
        self._is_preview = is_preview
        assert isinstance(services.users, StoredUsers)
        self._users = services.users
        self._now = services.clock()
        self._read_bodies: dict[str, bytes | None] = {}
        self._unchanged: dict[str, int] = {}
        self._documents: dict[str, bytes | None] = {}
        self.lines: list[tuple[int, str]] = []
        """Level and text of the lines that are logged after the commit."""
        self._described: set[str] = set()
        """The ids of the records for which a line describes a change."""
        self.taken_keys: dict[str, str] = {}
        """The access keys that were left out, and the users who have them."""

    async def policy(self, name: str) -> None:
        document = self._services.settings.policies[name]
        version = VersionRecord(id="v1", created=self._now, document=document)
        new = PolicyRecord(name=name, id=new_id("ANPA"), created=self._now, versions=[version])
        policy, applied = await self._open(new)
        if document not in (applied.get("document"), policy.text):
            self._log_statements(policy, policy.text, document)
            self._add_version(policy, document)
        self._close(policy, {"document": document})

    def _add_version(self, policy: PolicyRecord, document: str) -> None:
        policy.last += 1
        policy.default = f"v{policy.last}"
        policy.versions.append(VersionRecord(id=policy.default, created=self._now, document=document))
        policy.versions = policy.versions[-MAX_VERSIONS:]  # the oldest versions are dropped

    async def group(self, name: str) -> None:
        new = GroupRecord(name=name, id=new_id("AGPA"), created=self._now)
        group, applied = await self._open(new)
        wanted = await self._grant(group, self._services.settings.groups[name], applied)
        self._close(group, wanted)

    async def user(self, entry: IamUserSettings, all_keys: Set[str]) -> None:
        """Apply the entry of a user. ``all_keys`` has the access keys of all entries."""
        new = UserRecord(name=entry.user_name, id=new_id("AIDA"), created=self._now)
        user, applied = await self._open(new)
        wanted = await self._grant(user, entry, applied)

        groups = [await self._existing(GroupRecord, name) for name in entry.groups]
        wanted["groups"] = sorted({group.id for group in groups})
        memberships = _merged(user.groups, applied.get("groups", ()), wanted["groups"])
        if applied and (changed := set(user.groups) ^ set(memberships)):
            names = {group.id: group.name for group in (*await self._users.groups(changed), *groups)}
            for id in sorted(changed & names.keys()):
                verb = "joins" if id in memberships else "leaves"
                self._log(logging.INFO, user, f"{verb} the group {names[id]}")
        user.groups = memberships

        listed = {key.access_key for key in entry.key_pairs}
        await self._remove_unlisted_keys(user, all_keys)
        for pair in entry.key_pairs:
            is_missing = all(key.id != pair.access_key for key in user.keys)
            if is_missing and pair.access_key in applied.get("keys", ()):
                text = f"the access key {pair.access_key} was deleted, but is still in the configuration"
                self._log(logging.WARNING, user, text)
            await self._put_key(user, pair)
        wanted["keys"] = sorted(listed - self.taken_keys.keys())
        self._close(user, wanted)

    async def remove(self, name: str) -> Undeclared | None:
        """Apply the removal of the entry with a document name such as ``user/app``.

        Returns the entry instead if it still grants something, but may not have been removed on purpose.
        """
        body = await self._read(APPLIED + name)
        if body is None or self._services.is_trial:
            return None
        applied = json.loads(body)
        record = await self._applied_record(name, applied)
        if record is None:
            self._documents[APPLIED + name] = None
            return None
        if applied.get("removed"):
            return None

        setting = SETTINGS[record.kind]
        source = applied.get("source")
        is_granting = grants_something(record)
        if source is None or not is_present(self._services.settings, setting, source):
            return Undeclared(setting, record.kind, record.name, source) if is_granting else None

        applied["removed"] = True
        applied.pop("document", None)  # a policy that returns must get its document again
        if is_granting:
            if isinstance(record, Entity):
                record.disabled = applied["disabled"] = True
                self._log(logging.INFO, record, "is disabled, because its entry was removed")
            elif isinstance(record, PolicyRecord):
                self._add_version(record, without_allows(record))
                self._log(
                    logging.INFO, record, "keeps only its Deny statements, because its entry was removed"
                )
            self._write(record)
        self._documents[APPLIED + name] = json.dumps(applied, sort_keys=True).encode()
        return None

    async def _applied_record(self, name: str, applied: dict[str, Any]) -> Named | None:
        """The record that an entry was applied to. A new record can have the name of a deleted one."""
        kind = KINDS[name.partition("/")[0]]
        body = await self._read(name)
        if body is not None and (record := kind.load(body)).id == applied["id"]:
            return record
        renamed = await current_name(self._services.metadata, kind, applied["id"])
        if renamed is None:
            return None
        # An entry with the new name may have taken the record over.
        has_own_entry = (
            json.loads(await self._read(APPLIED + kind.document(renamed)) or b"{}").get("id") == applied["id"]
        )
        return None if has_own_entry else await self._existing(kind, renamed)

    def changes(self) -> list[str]:
        """What changes, one line each."""
        return [text for level, text in self.lines if level == logging.INFO]

    async def commit(self) -> None:
        """Store and log the changes.

        Raises Refused IAM_CHANGED if another process was faster, and the errors of the engine.
        """
        if self._documents:
            command = PutIamDocuments(
                **self._services.stamp(), documents=self._documents, unchanged=self._unchanged
            )
            await self._services.metadata.apply(command)
        for level, line in self.lines:
            log.log(level, "%s", line)

    # --- documents --------------------------------------------------------------------------------------

    async def _read(self, name: str) -> bytes | None:
        if name not in self._read_bodies:
            document = await self._services.metadata.iam_document(name)
            self._unchanged[name] = 0 if document is None else document.seq
            self._read_bodies[name] = None if document is None else document.body
        return self._documents.get(name, self._read_bodies[name])

    async def _existing(self, kind: type[N], name: str) -> N:
        """A group or a policy whose entry was applied before. Raises Refused if it was deleted since."""
        body = await self._read(kind.document(name))
        if body is None:
            raise Refused(Reason.IAM_CHANGED, kind.document(name))
        return kind.load(body)

    async def _open(self, new: N) -> tuple[N, dict[str, Any]]:
        """Return the stored record with the name of ``new``, and the values that were last applied to it.

        If no such record is stored, it returns ``new``.
        """
        name = new.document(new.name)
        body = await self._read(name)
        applied = json.loads(await self._read(APPLIED + name) or b"{}")
        if body is None:
            if applied:
                self._log(logging.WARNING, new, "was deleted or renamed, but is still in the configuration")
            return new, {}
        record = type(new).load(body)
        if applied.get("id") == record.id:
            if applied.get("disabled") and isinstance(record, Entity) and record.disabled:
                record.disabled = False
                self._log(logging.INFO, record, "is enabled, because its entry has returned")
            return record, applied
        self._log(logging.WARNING, record, "already exists; merging the configuration into it")
        return record, {}

    def _close(self, record: Named, wanted: dict[str, Any]) -> None:
        name = record.document(record.name)
        source = source_of(self._services.settings, SETTINGS[record.kind])
        applied = json.dumps({"id": record.id, "source": source, **wanted}, sort_keys=True).encode()
        if applied != self._read_bodies[APPLIED + name]:
            self._documents[APPLIED + name] = applied
        before = self._read_bodies[name]
        if before is None or type(record).load(before) != record:
            self._write(record)
            if before is None:
                self._log(logging.INFO, record, "is created from the configuration")
            elif record.id not in self._described:
                self._log(logging.INFO, record, "is updated from the configuration")

    def _write(self, record: Named) -> None:
        self._documents[record.document(record.name)] = record.dump()
        if record_needs_key_level(record):
            self._documents[KEY_LEVEL_DOCUMENT] = b""
        if isinstance(record, Entity) and record.disabled:
            self._documents[WATCH_LEVEL_DOCUMENT] = b""

    def _log_statements(self, record: Named, before: str | None, after: str | None) -> None:
        for text in statement_changes(read_policy(before)[1], read_policy(after)[1]):
            self._log(logging.INFO, record, text)

    def _log(self, level: int, record: Named, text: str) -> None:
        if level == logging.INFO:
            self._described.add(record.id)
        self.lines.append((level, f"{record.kind} {record.name}: {text}"))

    # --- permissions ------------------------------------------------------------------------------------

    async def _grant(
        self, entity: Entity, entry: IamUserSettings | GroupSettings, applied: dict[str, Any]
    ) -> dict[str, Any]:
        """Apply the policies that differ from ``applied``. Returns the values to remember."""
        grants = grants_of(entry, self._services.settings.policies)
        before = applied.get("inline", {})
        stored = dict(entity.policies)
        for name in before.keys() - grants.inline.keys():
            entity.policies.pop(name, None)
        for name, text in grants.inline.items():
            if text != before.get(name):
                entity.policies[name] = text
        for name in sorted(stored.keys() | entity.policies.keys()) if applied else ():
            old, new = stored.get(name), entity.policies.get(name)
            if name == INLINE_POLICY or (old and new):
                self._log_statements(entity, old, new)
            else:
                self._log(logging.INFO, entity, f"{'loses' if old else 'gets'} the policy {name}")

        account = self._services.accounts.first.number
        attached = set[str]()
        for name in grants.managed:
            if name in MANAGED:
                attached.add(name)
            else:
                policy = await self._existing(PolicyRecord, name)
                attached.add(policy.attachment(account))
        merged = _merged(entity.attached, applied.get("attached", ()), sorted(attached))
        for item in sorted(set(entity.attached) ^ set(merged)) if applied else ():
            verb = "gets" if item in merged else "loses"
            self._log(logging.INFO, entity, f"{verb} the policy {attached_arn(item).rpartition('/')[2]}")
        entity.attached = merged
        return {"inline": grants.inline, "attached": sorted(attached)}

    # --- keys -------------------------------------------------------------------------------------------

    async def _remove_unlisted_keys(self, user: UserRecord, listed: Set[str]) -> None:
        """Remove the configured keys of this entry that no entry lists now, even if its user was renamed.

        A key that has moved to another entry stays, and :meth:`_take_key` moves it to that entry's user.
        """
        applied = json.loads(await self._read(APPLIED + user.document(user.name)) or b"{}")
        own = {key.id for key in user.keys}
        candidates = own.union(applied.get("keys", ()))
        for access_key in sorted(candidates - listed):
            owner = await self._read(key_document(access_key))
            if owner is None:
                continue
            holder = user if access_key in own else await self._existing(UserRecord, owner.decode())
            removed = _pop_configured_key(holder, access_key)
            if removed is None:  # only keys from the configuration are removed
                continue
            if holder is not user:
                self._write(holder)
            self._documents |= {key_document(access_key): None, use_document(access_key): None}
            self._log(
                logging.INFO, holder, f"loses the access key {access_key}, which its entry no longer lists"
            )

    async def _put_key(self, user: UserRecord, pair: AccessKeySettings) -> None:
        users = self._users
        document = key_document(pair.access_key)
        owner = await self._read(document)
        key = next((key for key in user.keys if key.id == pair.access_key), None)
        is_new = key is None
        if key is None:
            if owner is None:
                key = KeyRecord(id=pair.access_key, created=self._now, salt="", made_from="")
            else:
                key = await self._take_key(owner.decode(), user, pair.access_key)
                if key is None:
                    self.taken_keys[pair.access_key] = owner.decode()
                    return
            user.keys.append(key)
            if self._read_bodies[user.document(user.name)] is not None:
                self._log(logging.INFO, user, f"gets the access key {key.id}")

        stored = users.stored_secret(key)
        expires = expiry_of(pair)
        policy = pair.policy or ""
        # If the old secret is unknown, a new one still ends the sessions: their tokens depend on it.
        has_new_secret = stored not in (None, pair.secret_key)
        has_new_limits = expires != key.expires or policy != key.policy
        if is_new or has_new_secret or has_new_limits:
            self._documents[document] = user.name.encode()  # each write ends the key's sessions

        if (has_new_secret or has_new_limits) and not is_new:
            part = "secret key" if has_new_secret else "expiry or policy"
            self._log(
                logging.INFO, user, f"the access key {key.id} gets another {part}, which ends its sessions"
            )

        key.configured = True
        key.expires = expires
        key.policy = policy
        if not self._is_preview and (stored != pair.secret_key or not key.sealed):
            key.salt = ""
            key.sealed = ""
            key.made_from = ""
            with suppress(KeyFileUnusable):  # then each process has the secret from its settings
                key.sealed, key.made_from = await users.encrypt_configured(key.id, pair.secret_key)
        if not key.active:
            self._log(logging.WARNING, user, f"the access key {key.id} was disabled, and stays disabled")
        elif key.expires is not None and key.expires <= self._now:
            self._log(logging.WARNING, user, f"the access key {key.id} has expired")

    async def _take_key(self, owner: str, user: UserRecord, access_key: str) -> KeyRecord | None:
        """Remove a key from another user, if that user has it from the configuration."""
        other = await self._existing(UserRecord, owner)
        key = _pop_configured_key(other, access_key)
        if key is not None:
            self._write(other)
            self._log(
                logging.WARNING, user, f"has taken over the access key {access_key} from user {other.name}"
            )
        return key


def _pop_configured_key(user: UserRecord, access_key: str) -> KeyRecord | None:
    key = next((key for key in user.keys if key.id == access_key and key.configured), None)
    if key is not None:
        user.keys.remove(key)
    return key


def _merged(stored: Sequence[str], applied: Sequence[str], wanted: Sequence[str]) -> list[str]:
    """Update ``stored`` with the items that were added to the configuration or removed from it."""
    kept = [item for item in stored if item in wanted or item not in applied]
    return kept + [item for item in wanted if item not in applied and item not in kept]
