"""Lists, checks and creates the configured buckets. :mod:`.bucket_changes` applies their options."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from bleepstore.admin.minio_paths import name_refusal
from bleepstore.auth.policies.actions import POLICY
from bleepstore.auth.policies.named_buckets import NamedBucket, is_named
from bleepstore.auth.users.account_ids import unowned_buckets
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.auth.users.stored_users import StoredUsers
from bleepstore.config import bucket_references
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataDamaged
from bleepstore.objects.name_rules import check_bucket_name
from bleepstore.objects.store import ObjectStore
from bleepstore.settings import BucketSettings, ConfigError, Settings, default_of, settable
from bleepstore.storage import NotMounted, StorageFault
from bleepstore.upkeep.missing_buckets import find_bucket

APPLIED = "configuration"
"""Name of the bucket's document with the applied settings, as JSON."""

log = logging.getLogger("bleepstore")


class BucketMustWait(MetadataBusy):
    """The entry of one bucket cannot be applied now, but the others can."""


def configured_buckets(settings: Settings) -> Sequence[BucketSettings]:
    """The buckets of the configuration, each once. A name can begin with an owner. Raises ConfigError."""
    buckets: dict[str, BucketSettings] = {}
    for configured in settings.buckets:
        entry = configured if isinstance(configured, BucketSettings) else BucketSettings(name=configured)
        name = NamedBucket.parse(entry.name).name
        earlier = buckets.setdefault(name, entry)
        if earlier is not entry and not entry.only_creates:
            buckets[name] = _merged(earlier, entry)
    for name in buckets:
        try:
            check_bucket_name(name)
        except S3Error as error:
            raise ConfigError(f"bucket {name!r}: {error.message}") from None
    return [*buckets.values()]


def _merged(earlier: BucketSettings, later: BucketSettings) -> BucketSettings:
    """The options of two entries for one bucket. If one replaced the other, a Deny could be lost."""
    options = {}
    for item in settable(BucketSettings):
        values = {getattr(earlier, item.name), getattr(later, item.name)} - {default_of(item)}
        if len(values) > 1:
            raise ConfigError(f"buckets: {later.name}: {item.name}: is set in two entries; keep one of them")
        options[item.name] = values.pop() if values else default_of(item)
    try:
        return replace(later, **options)
    except ValueError as error:
        raise ConfigError(f"buckets: {later.name}: {error}") from None


def check_buckets(settings: Settings, objects: ObjectStore) -> None:
    """Check the buckets' names, and that the backend has the versions they need. Raises ConfigError."""
    accounts = ConfiguredAccounts(settings.auth)
    errors = []
    for bucket in configured_buckets(settings):
        if bucket.keep_deleted is not None and not objects.keeps_versions:
            from bleepstore.upkeep.keep_deleted import NO_VERSIONS

            errors.append(f"buckets: {bucket.name}: keep_deleted: {NO_VERSIONS} Remove the setting.")
        if bucket.versioning and not objects.keeps_versions:
            from bleepstore.s3.bucket.versioning import NO_VERSIONING

            errors.append(f"buckets: {bucket.name}: versioning: {NO_VERSIONING} Remove the setting.")
        owner = NamedBucket.parse(bucket.name).account(accounts)
        if objects.is_watched and owner is not None and owner.id != accounts.first.id:
            errors.append(
                f"buckets: {bucket.name}: in a served folder, only the root account can own buckets"
            )
    if errors:
        raise ConfigError(*errors)
    bucket_references.check_buckets(settings, lambda _: "buckets")


async def create_bucket(services: Services, configured: BucketSettings) -> bool:
    """Create a bucket if it is missing. Returns whether it exists. Raises ConfigError."""
    named = NamedBucket.parse(configured.name)
    owner = named.account(services.accounts)
    is_first = owner is None or owner.id == services.accounts.first.id
    refusal = name_refusal(services, named.name, is_first_account=is_first)
    if refusal is not None and await services.metadata.bucket(named.name) is None:
        log.warning("buckets: %s was not created: %s; choose another name", configured.name, refusal)
        return False
    try:
        bucket = await find_bucket(
            services, named.name, make=True, documents=_documents(configured), owner=owner
        )
        if bucket is not None:
            await services.objects.restore_bucket(bucket)
    except NotMounted as fault:  # the other buckets can be served
        log.warning("bucket %s: %s", named.name, fault)
        bucket = await services.metadata.bucket(named.name)
    except StorageFault as fault:
        raise ConfigError(f"bucket {named.name!r} cannot be created: {fault}") from fault
    if bucket is not None:
        is_named(services, "buckets", (configured.name,), bucket)  # it logs a bucket of another owner
    return bucket is not None


async def adopt_folder(services: Services, name: str) -> BucketRecord | None:
    """Find or create the bucket for a folder in the storage, with the owner that its entry names.

    A start cannot create this bucket, because it would look empty. Raises ConfigError.
    """
    for configured in configured_buckets(services.settings):
        named = NamedBucket.parse(configured.name)
        if named.name == name:
            owner = named.account(services.accounts)
            documents = _documents(configured)
            return await find_bucket(
                services, name, make=True, documents=documents, owner=owner, is_upstream=True
            )
    return await find_bucket(services, name, make=True, is_upstream=True)


def _documents(configured: BucketSettings) -> dict[str, bytes]:
    return {POLICY: configured.initial_policy.encode()} if configured.initial_policy else {}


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


async def warn_of_owners(services: Services) -> None:
    """Log the buckets that have a name in ``sources`` or ``server.websites``, but another owner."""
    for at, entries in bucket_references.bucket_references(services.settings):
        for entry in entries:
            with suppress(MetadataDamaged):  # the engine has recorded the problem
                bucket = await services.metadata.bucket(NamedBucket.parse(entry).name)
                if bucket is not None:
                    is_named(services, ".".join(at), entries, bucket)
