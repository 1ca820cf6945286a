"""Creates the buckets of the configuration, and applies their settings and the quotas of users.

The store remembers which values were applied. A start applies only the values that have changed in the
configuration since then, so changes that were made with the API stay.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from functools import partial
from typing import Any

from bleepstore import xml
from bleepstore._time_units import DAY
from bleepstore.admin.minio_paths import name_refusal
from bleepstore.app.provisioning.interrupted_imports import resume_versioning
from bleepstore.auth.policies.actions import POLICY
from bleepstore.auth.policies.named_buckets import NamedBucket, is_named
from bleepstore.auth.policy_terms import ARN
from bleepstore.auth.users.account_ids import unowned_buckets
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.auth.users.stored_users import StoredUsers
from bleepstore.config import bucket_references
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged, MetadataFull, MetadataUnavailable, Refused
from bleepstore.metadata.commands import PutBucketDocument, PutIamDocuments, SetQuota
from bleepstore.objects.name_rules import check_bucket_name
from bleepstore.objects.store import ObjectStore
from bleepstore.s3.headers.cors_headers import CORS_DOCUMENT, METHODS
from bleepstore.settings import BucketSettings, ConfigError, Settings
from bleepstore.storage import NotMounted, StorageFault
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore.upkeep.store_listing import all_buckets
from bleepstore.xml import shapes

APPLIED = "configuration"
"""Name of the bucket's document with the applied settings, as JSON."""
QUOTAS = "configuration/quotas"
"""Name of the document with the applied quotas of users, among those of IAM: ``{ID: [OBJECTS, BYTES]}``."""

log = logging.getLogger("bleepstore")


def configured_buckets(settings: Settings) -> Sequence[BucketSettings]:
    """The buckets of the configuration, each once. A name can begin with an owner. Raises ConfigError."""
    buckets: dict[str, BucketSettings] = {}
    for configured in settings.buckets:
        if isinstance(configured, BucketSettings):
            buckets[NamedBucket.parse(configured.name).name] = configured
        else:
            # A name alone must not replace settings.
            buckets.setdefault(NamedBucket.parse(configured).name, BucketSettings(name=configured))
    for name in buckets:
        try:
            check_bucket_name(name)
        except S3Error as error:
            raise ConfigError(f"bucket {name!r}: {error.message}") from None
    return [*buckets.values()]


def check_buckets(settings: Settings, objects: ObjectStore) -> None:
    """Check the buckets' names, and that ``keep_deleted`` has a backend with versions. Raises ConfigError."""
    accounts = ConfiguredAccounts(settings.auth)
    for bucket in configured_buckets(settings):
        if bucket.keep_deleted is not None and not objects.keeps_versions:
            from bleepstore.upkeep.keep_deleted import NO_VERSIONS

            raise ConfigError(f"buckets: {bucket.name}: keep_deleted: {NO_VERSIONS} Remove the setting.")
        owner = NamedBucket.parse(bucket.name).account(accounts)
        if objects.is_watched and owner is not None and owner.id != accounts.first.id:
            raise ConfigError(
                f"buckets: {bucket.name}: in a served folder, only the root account can own buckets"
            )
    bucket_references.check_buckets(settings, lambda _: "buckets")


async def provision(services: Services) -> None:
    """Create missing buckets, and apply the settings that have changed."""
    await resume_versioning(services)
    await _warn_of_owners(services)
    await _bind_stored_policies(services)
    for configured in configured_buckets(services.settings):
        named = NamedBucket.parse(configured.name)
        documents = {POLICY: configured.initial_policy.encode()} if configured.initial_policy else None
        owner = named.account(services.accounts)
        is_first = owner is None or owner.id == services.accounts.first.id
        refusal = name_refusal(services, named.name, is_first_account=is_first)
        if refusal is not None and await services.metadata.bucket(named.name) is None:
            log.warning("buckets: %s was not created: %s; choose another name", configured.name, refusal)
            continue
        try:
            bucket = await find_bucket(services, named.name, make=True, documents=documents, owner=owner)
            if bucket is not None:
                await services.objects.restore_bucket(bucket)
        except NotMounted as fault:  # the other buckets can be served
            log.warning("bucket %s: %s", named.name, fault)
            bucket = await services.metadata.bucket(named.name)
        except MetadataDamaged:
            if services.metadata.replicated:
                raise  # the node has started, and tries again
            # Requests to this bucket fail too, but the other buckets can be served.
            log.warning("bucket %s: its settings were not applied, because its row is damaged", named.name)
            continue
        except StorageFault as fault:
            raise ConfigError(f"bucket {named.name!r} cannot be created: {fault}") from fault
        if bucket is not None and is_named(services, "buckets", (configured.name,), bucket):
            await _apply(services, bucket, replace(configured, name=bucket.name))
    await _apply_quotas(services)


async def provision_unless_full(services: Services) -> None:
    """Provision, but only warn if the disk is full: the server must start, so that clients can delete."""
    try:
        await provision(services)
    except MetadataFull:
        log.warning(
            "the disk is full: the configured buckets and quotas were not applied; free up space and restart"
        )


async def warn_of_keys(services: Services, *, key_file: bool) -> None:
    """Log buckets without an owner, and keys of users that an account also has.

    ``key_file``: also log the users who cannot sign without it.
    """
    auth = services.settings.auth
    users = services.users
    assert isinstance(users, StoredUsers)
    if buckets := await unowned_buckets(auth, services.metadata):
        log.warning("%s", buckets)
    owners: dict[str, str] = {}
    with suppress(MetadataDamaged):  # the engine has recorded the problem, and the other users can work
        if key_file and (unable := await users.unable_to_sign()):
            log.warning("%s", unable)
        owners = await users.owners([auth.access_key, *(account.access_key for account in auth.users)])
    for access_key, name in owners.items():
        log.warning(
            "user %s cannot sign with the access key %s, because an account in `auth` has the same one; "
            "change one of them",
            name,
            access_key,
        )


async def _warn_of_owners(services: Services) -> None:
    """Log the buckets that have a name in ``sources`` or ``server.websites``, but another owner."""
    for at, entries in bucket_references.bucket_references(services.settings):
        for entry in entries:
            with suppress(MetadataDamaged):  # the engine has recorded the problem
                bucket = await services.metadata.bucket(NamedBucket.parse(entry).name)
                if bucket is not None:
                    is_named(services, ".".join(at), entries, bucket)


async def _apply_quotas(services: Services) -> None:
    """Apply the quotas of users that have changed in the configuration since the last start.

    Users without a quota in the configuration, now and before, are skipped. So a store that uses no quotas
    keeps its feature level.
    """
    metadata = services.metadata
    document = None
    if metadata.iam_seq is not None:  # other engines cannot remember the quotas
        document = await metadata.iam_document(QUOTAS)
    applied = {} if document is None else json.loads(document.body)
    wanted = {
        user.user_id: [user.max_objects, user.quota]
        for user in services.settings.auth.users
        if user.user_id in applied or (user.max_objects, user.quota) != (None, None)
    }
    for owner, (max_objects, max_bytes) in wanted.items():
        before = applied.get(owner)
        if before is None:
            used = await metadata.usage(owner)
            before = [used.max_objects, used.max_bytes]
        if before != [max_objects, max_bytes]:
            await _run(services, SetQuota, owner=owner, max_objects=max_objects, max_bytes=max_bytes)
    if metadata.iam_seq is not None and (now := {**applied, **wanted}) != applied:
        seq = 0 if document is None else document.seq
        body = json.dumps(now).encode()
        await _run(services, PutIamDocuments, documents={QUOTAS: body}, unchanged={QUOTAS: seq})


async def _run(
    services: Services, kind: type[PutBucketDocument | PutIamDocuments | SetQuota], **values: Any
) -> None:
    await services.metadata.apply(kind(**services.stamp(), **values))


async def _apply(services: Services, bucket: BucketRecord, configured: BucketSettings) -> None:
    metadata = services.metadata
    wanted = _as_json(configured)
    applied = _as_json(BucketSettings(name=bucket.name))
    if APPLIED in bucket.documents:
        applied |= json.loads(await metadata.bucket_document(bucket.id, APPLIED) or b"{}")
    changed = [name for name, value in wanted.items() if value != applied.get(name)]
    if not changed:
        return

    run = partial(_run, services, bucket=bucket.id)

    if "public" in changed:
        await run(PutBucketDocument, name=POLICY, body=_policy(configured))
    if "cors" in changed:
        await run(PutBucketDocument, name=CORS_DOCUMENT, body=_cors(configured))
    if "quota" in changed or "max_objects" in changed:
        used = await metadata.usage(bucket.owner, bucket.id)
        max_bytes = configured.quota if "quota" in changed else used.max_bytes
        max_objects = configured.max_objects if "max_objects" in changed else used.max_objects
        await run(SetQuota, max_bytes=max_bytes, max_objects=max_objects)
    if "keep_deleted" in changed:
        from bleepstore.upkeep.keep_deleted import keep_deleted

        time = configured.keep_deleted
        await keep_deleted(services, bucket.id, None if time is None else time // DAY)
    await run(PutBucketDocument, name=APPLIED, body=json.dumps(wanted).encode())
    log.info("bucket %s: applied these settings from the configuration: %s", bucket.name, ", ".join(changed))


def _as_json(configured: BucketSettings) -> dict[str, Any]:
    """The settings as they are after a round trip through JSON, for comparison with stored ones."""
    settings: dict[str, Any] = json.loads(json.dumps(asdict(configured)))
    del settings["initial_policy"]
    return settings


def _policy(configured: BucketSettings) -> bytes | None:
    """A policy that lets everyone read the objects, but not list them."""
    if configured.public == "off":
        return None
    statement = {
        "Sid": "PublicRead",
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": f"{ARN}{configured.name}/*",
    }
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()


def _cors(configured: BucketSettings) -> bytes | None:
    """A CORS configuration that lets pages of these origins send any request. Authorization is unchanged."""
    if not configured.cors:
        return None
    rule = shapes.CORSRule(
        allowed_headers=("*",),
        allowed_methods=tuple(sorted(METHODS)),
        allowed_origins=configured.cors,
        expose_headers=("ETag",),
        max_age_seconds=3600,
    )
    return xml.write(shapes.CORSConfiguration(cors_rules=(rule,)))


# --- bucket policies without a `policy-users` document, as release 0.2 stored them ---------------------


async def _bind_stored_policies(services: Services) -> None:
    """Bind each policy that identifies users only by their ARNs to the users that exist now.

    Otherwise a new user with the name of a deleted one would get the access of the deleted user.
    """
    if services.metadata.iam_seq is None:
        return  # this engine has no users
    with suppress(MetadataUnavailable):  # some engines cannot list all buckets
        async for bucket in all_buckets(services):
            if POLICY in bucket.documents:
                with suppress(MetadataDamaged):  # such a policy allows nothing
                    await _bind_policy(services, bucket)


async def _bind_policy(services: Services, bucket: BucketRecord) -> None:
    from bleepstore.auth.policies.policy_users import Binding, bind, binding_of, find_users, may_name_users

    document = await services.metadata.bucket_document(bucket.id, POLICY)
    if document is None or not may_name_users(document):
        return
    if await binding_of(services.metadata, bucket, document) is not None:
        return
    from bleepstore.auth.policies.bucket_policy import compile_policy

    try:
        arns = compile_policy(document, bucket.name, services.accounts, dialect=services.dialect).user_arns
    except S3Error:
        return  # an invalid policy: every request for the bucket is refused
    users = await find_users(services, arns)
    with suppress(Refused):  # the bucket was deleted
        await bind(services, bucket, document, Binding(users=users, older=True), services.clock())
    if missing := arns - users.keys():
        log.warning(
            "bucket %s: its policy refers to the user %a, who does not exist. Put the policy again after you "
            "create a user with this name",
            bucket.name,
            min(missing)[:256],
        )
