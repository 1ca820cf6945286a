"""Applies one entry of ``buckets``, or its removal.

The store remembers what was applied, in the bucket's document ``configuration``::

    {"name": ..., "public": "read", "cors": [...], "lifecycle": {"digest": ..., "ids": [...]}, ...,
     "source": {"kind": "file", "name": PATH}}

Only options that differ from it are applied, so changes that were made with the API stay. ``removed`` marks
an entry whose removal is complete. ``unfinished`` has the values of changes that have begun: a change takes
several commands, and whatever an interrupted one has granted must end with the entry too.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any, TypeAlias

from bleepstore import xml
from bleepstore._time_units import DAY
from bleepstore.app.provisioning import policy_statements as statements
from bleepstore.app.provisioning.bucket_rules import (
    RULE_KINDS,
    content_of,
    cors_rule,
    in_days,
    without_origins,
)
from bleepstore.app.provisioning.configured_buckets import APPLIED
from bleepstore.app.provisioning.declared_documents import error_text, place_of
from bleepstore.app.provisioning.entry_sources import Undeclared, is_present, source_of
from bleepstore.app.provisioning.unenforced_quotas import REMOVE_SETTING
from bleepstore.auth.policies.acl_controls import public_access
from bleepstore.auth.policies.actions import POLICY
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.commands import PutBucketDocument, SetQuota
from bleepstore.metadata.commands.bucket_commands import digest
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.metadata.replication import REPLICATION
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.settings import BucketSettings
from bleepstore.upkeep.event_delivery import NewSinks
from bleepstore.upkeep.keep_deleted import ENABLED, keep_deleted, kept_days
from bleepstore.xml import shapes

Values: TypeAlias = dict[str, Any]
_GRANTS: Values = {"public": "off", "cors": [], "lifecycle": None, "notifications": None, "policy": None}
_UNSET: Values = _GRANTS | dict.fromkeys(("quota", "max_objects", "keep_deleted", "versioning"))
"""The value of each option if an entry does not set it."""

log = logging.getLogger("bleepstore")


class BucketChange:
    """The changes for one bucket. :meth:`plan` only reads, and :meth:`commit` writes."""

    def __init__(
        self,
        services: Services,
        bucket: BucketRecord,
        entry: BucketSettings | None,
        documents: Mapping[str, bytes],
    ) -> None:
        """``entry`` is ``None`` if the configuration has none. ``documents``: its checked documents."""
        self._services = services
        self._bucket = bucket
        self._entry = entry
        self._documents = dict(documents)
        self._stored_record: bytes | None = None
        self._applied: Values = {}
        self._wanted: Values = {}
        self._steps: list[Callable[[], Awaitable[None]]] = []
        self.lines: list[str] = []
        """What changes, one line each."""
        self.errors: list[str] = []
        """Why the bucket cannot take the entry."""
        self.undeclared: Undeclared | None = None
        """It is set if the bucket keeps something that the configuration does not have."""

    async def plan(self) -> None:
        settings = self._services.settings
        self._stored_record = await self._read(APPLIED)
        record = json.loads(self._stored_record or b"{}")
        if record.get("name") != self._bucket.name:
            record = {}  # it was copied from another bucket
        self._applied = _UNSET | record
        source = record.get("source")

        if self._entry is not None:
            self._wanted = self._declared(self._entry, record)
        elif not record or record.get("removed") or self._services.is_trial:
            return
        elif source is None:
            await self._plan_earlier_removal()
            return
        else:
            self._wanted = self._removed()

        await self._plan_policy()
        await self._plan_versions()  # before lifecycle rules, which would otherwise delete for good
        for option in RULE_KINDS:
            await self._plan_rules(option)
        await self._plan_quota()

        is_absent = source is not None and not record.get("removed")
        is_absent = is_absent and not is_present(settings, "buckets", source)
        loses_option = any(
            self._wanted[name] == unset != self._applied[name] for name, unset in _UNSET.items()
        )
        if is_absent and (self._entry is None or loses_option):
            if self._steps and not self._services.is_trial:
                self.undeclared = Undeclared("buckets", "bucket", self._bucket.name, source)
            if self._steps or self._entry is None:
                self._cancel()
        if self.errors:
            self._cancel()

    async def commit(self) -> None:
        """Store and log the changes.

        Raises Refused DOCUMENT_CHANGED if another node or a client was faster, and the errors of the engine.
        """
        if not self._wanted:
            return
        record = self._stored_record
        if self._steps and self._entry is not None:  # a removal grants nothing, and is simply repeated
            values = {name: self._wanted[name] for name in _UNSET}
            earlier = [one for one in self._applied.get("unfinished", ()) if one != values]
            source = self._wanted["source"]
            begun = {**self._applied, "name": self._bucket.name, "source": source, "removed": False}
            record = await self._put_record(record, {**begun, "unfinished": [*earlier, values]})
        for step in self._steps:
            await step()
        is_bare_name = all(self._wanted[name] == unset for name, unset in _UNSET.items())
        if record is not None or not is_bare_name:
            await self._put_record(record, self._wanted)
        for line in self.lines:
            log.info("%s", line)

    # --- the values ---------------------------------------------------------------------------------------

    def _declared(self, entry: BucketSettings, record: Values) -> Values:
        policy = self._documents.get("policy")
        wanted: Values = {
            "name": self._bucket.name,
            "source": source_of(self._services.settings, "buckets"),
            "public": entry.public,
            "cors": list(entry.cors),
            "policy": None if policy is None else policy.decode(),
            "quota": entry.quota,
            "max_objects": entry.max_objects,
            "keep_deleted": entry.keep_deleted,
            "versioning": entry.versioning,
        }
        for option in ("lifecycle", "notifications"):
            body = self._documents.get(option)
            ids = [rule.id for rule in RULE_KINDS[option].rules(body)]
            wanted[option] = None if body is None else {"digest": digest(body), "ids": ids}
            if self._services.is_trial:
                wanted[option] = self._applied[option]
        if entry.cors:
            self._documents["cors"] = xml.write(shapes.CORSConfiguration(cors_rules=(cors_rule(entry.cors),)))
        if record.get("removed"):
            # What the removal has left is not taken away by an entry that does not mention it.
            self._applied |= {name: unset for name, unset in _UNSET.items() if wanted[name] == unset}
        return wanted

    def _removed(self) -> Values:
        denies = [
            statement
            for policy in self._earlier("policy")
            for statement in statements.read_policy(policy)[1]
            if not statements.is_allow(statement)
        ]
        policy = statements.write_policy({}, denies)
        kept = {name: self._applied[name] for name in ("name", "source", *_UNSET)}
        return kept | _GRANTS | {"policy": policy and policy.decode(), "removed": True}

    def _earlier(self, option: str) -> list[Any]:
        """The values of an option that the bucket may have from the configuration."""
        return [values[option] for values in (self._applied, *self._applied.get("unfinished", ()))]

    def _has_changed(self, option: str) -> bool:
        if self._entry is None and option not in _GRANTS:
            return False
        return any(value != self._wanted[option] for value in self._earlier(option))

    def _cancel(self) -> None:
        self._wanted = {}
        self.lines.clear()

    # --- the options --------------------------------------------------------------------------------------

    async def _plan_policy(self) -> None:
        is_changed = self._has_changed("public") or self._has_changed("policy")
        if not is_changed and ":user/" not in (self._wanted["policy"] or ""):
            return
        from bleepstore.app.provisioning.policy_change import PolicyChange  # it needs 1 MB of memory

        public = [statements.public_statement(self._bucket.name)]
        wanted_public = public if self._wanted["public"] == "read" else []
        root, declared = statements.read_policy(self._wanted["policy"])
        change = await PolicyChange.of(self._services, self._bucket, await self._read(POLICY))

        if self._has_changed("public"):
            change.remove(public, kept=wanted_public + declared)
            change.add(wanted_public)
        if self._has_changed("policy"):
            earlier = [one for policy in self._earlier("policy") for one in statements.read_policy(policy)[1]]
            change.remove(earlier, kept=wanted_public + declared)
            if self._entry is not None and declared:
                change.replace_allows(root, declared, kept=wanted_public)
        try:
            await change.check(declared)
        except S3Error as error:
            assert self._entry is not None
            option = "policy" if self._has_changed("policy") and declared else "public"
            self.errors.append(f"{place_of(self._entry, option)}: {error_text(error)}")
            return
        if change.is_needed:
            self._steps.append(partial(change.commit, partial(self._put, POLICY)))
            for text in change.lines():
                self._say(text)
        for text in change.remaining_allows() if self._entry is None else ():
            self._say(text)

    async def _plan_rules(self, option: str) -> None:
        if not self._has_changed(option):
            return
        kind = RULE_KINDS[option]
        stored = await self._read(kind.document)
        body = self._documents.get(option)
        if body is None and option == "cors":
            body = stored
            for origins in filter(None, self._earlier(option)):
                body = without_origins(body, origins)
        elif body is None:
            ids = {id for value in self._earlier(option) if value for id in value["ids"]}
            body = kind.edited(stored, lambda rule: None if rule.id in ids else rule)
        if body == stored:
            return

        if option == "notifications" and body is not None and (sinks := self._services.shared.get(NewSinks)):
            # A target gets only the events after it was added, which a node does not do at its start.
            self._steps.append(partial(sinks.add, self._services))
        self._steps.append(partial(self._put, kind.document, stored, body))
        before = {content_of(rule): rule for rule in kind.rules(stored)}
        after = {content_of(rule): rule for rule in kind.rules(body)}
        for verb, rules, others in (("loses", before, after), ("gets", after, before)):
            for content, rule in rules.items():
                if content not in others:
                    self._say(f"{verb} {kind.describe(rule)}")

    async def _plan_versions(self) -> None:
        versioning = self._wanted["versioning"]
        if self._has_changed("keep_deleted"):
            time = self._wanted["keep_deleted"]
            days = None if time is None else time // DAY
            stays_versioned = versioning is True or (versioning is None and self._applied["versioning"])
            step = partial(keep_deleted, self._services, self._bucket.id, days)
            self._steps.append(partial(step, stays_versioned=bool(stays_versioned)))
            if days is None:
                self._say("loses keep_deleted")
            else:
                self._say(f"keeps deleted and replaced objects, and deletes them after {in_days(days)}")

        if versioning is None or not self._has_changed("versioning"):
            return
        is_enabled = await self._read(VERSIONING) == ENABLED
        if versioning == is_enabled:
            return
        needs = {OBJECT_LOCK: "object lock", REPLICATION: "replication"}
        need = next((text for name, text in needs.items() if name in self._bucket.documents), None)
        keeps_deleted = await kept_days(self._services, self._bucket.id) is not None
        if keeps_deleted and not self._has_changed("keep_deleted"):
            need = f"keep_deleted, which `bleepstore admin keep-deleted {self._bucket.name} off` ends"
        if need is not None and not versioning:
            assert self._entry is not None
            text = f"cannot be false, because the bucket has {need}"
            self.errors.append(f"{place_of(self._entry, 'versioning')}: {text}")
            return
        status = ENABLED if versioning else b"Suspended"
        self._steps.append(partial(self._run, PutBucketDocument, name=VERSIONING, body=status))
        self._say(f"versioning is {status.decode().lower()}")

    async def _plan_quota(self) -> None:
        fields = {"quota": "max_bytes", "max_objects": "max_objects"}
        changed = {option: self._wanted[option] for option in fields if self._has_changed(option)}
        if self._services.objects._lists_cloud and self._entry is not None:
            stored = await self._services.metadata.usage(self._bucket.owner, self._bucket.id)
            for option, value in changed.items():
                if value not in (None, getattr(stored, fields[option])):
                    self.errors.append(f"{place_of(self._entry, option)}: {REMOVE_SETTING}")

        async def set_quota() -> None:
            used = await self._services.metadata.usage(self._bucket.owner, self._bucket.id)
            limits = {field: changed.get(option, getattr(used, field)) for option, field in fields.items()}
            await self._run(SetQuota, **limits)

        if changed:
            self._steps.append(set_quota)
        for option, value in changed.items():
            unit = " bytes" if option == "quota" else ""
            self._say(f"loses its {option}" if value is None else f"{option} is set to {value:,}{unit}")

    async def _plan_earlier_removal(self) -> None:
        """Report a bucket whose entry was removed before release 0.9, until it is private."""
        if self._applied["public"] != "read":
            return
        from bleepstore.app.provisioning.policy_change import is_public

        if not is_public(self._services, self._bucket, await self._read(POLICY)):
            self._wanted = self._applied | {"public": "off"}  # a later public policy is not the entry's
        elif not (await public_access(self._services, self._bucket)).restrict_public_buckets:
            self.undeclared = Undeclared("buckets", "bucket", self._bucket.name, None)

    # --- documents ----------------------------------------------------------------------------------------

    def _say(self, text: str) -> None:
        self.lines.append(f"bucket {self._bucket.name}: {text}")

    async def _read(self, name: str) -> bytes | None:
        if name not in self._bucket.documents:
            return None
        return await self._services.metadata.bucket_document(self._bucket.id, name)

    async def _put_record(self, stored: bytes | None, values: Values) -> bytes | None:
        if stored is not None and json.loads(stored) == values:
            return stored
        body = json.dumps(values).encode()
        await self._put(APPLIED, stored, body)
        return body

    async def _put(self, name: str, stored: bytes | None, body: bytes | None) -> None:
        # A single server has no other writer yet, and the condition would raise the level of an old store.
        replaces = digest(stored) if self._services.metadata.replicated else None
        await self._run(PutBucketDocument, name=name, body=body, replaces=replaces)

    async def _run(self, kind: type[PutBucketDocument | SetQuota], **values: Any) -> None:
        await self._services.metadata.apply(kind(**self._services.stamp(), bucket=self._bucket.id, **values))
