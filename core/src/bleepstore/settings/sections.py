"""``Settings``, and its sections except those in ``listeners``."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, fields, is_dataclass
from pathlib import Path
from typing import Any, Literal

from bleepstore._time_units import DAY
from bleepstore._values import HashableValue
from bleepstore.notifications import TargetSpec
from bleepstore.secret import Secret
from bleepstore.settings.definitions import (
    REQUIRED,
    ByteSize,
    Duration,
    default_of,
    settable,
    setting,
)
from bleepstore.settings.listeners import ConsoleSettings, ServerSettings

DEFAULT_ACCESS_KEY = "bleepstore"
DEFAULT_SECRET_KEY = "bleepstore-secret"  # noqa: S105 - the documented default


class DefaultSecret(Secret):
    """The documented default secret, if no secret was configured. A configured one is a :class:`Secret`."""

    __slots__ = ()


def plain(value: Any) -> Any:
    """The value of a setting in types that JSON has. A secret becomes ``***``."""
    if isinstance(value, Secret):
        return repr(value) if value else ""
    if isinstance(value, Path):
        return str(value)
    if isinstance(value, Duration):
        return str(value)
    if isinstance(value, tuple):
        return [plain(item) for item in value]
    if isinstance(value, Mapping):
        return {name: plain(item) for name, item in value.items()}
    if isinstance(value, TargetSettings):
        own = {item.name: plain(getattr(value, item.name)) for item in settable(TargetSettings)}
        return own | plain(value.options)
    if isinstance(value, BucketSettings) and value.only_creates:
        return value.name
    if isinstance(value, BucketSettings):
        options = ((item, getattr(value, item.name)) for item in settable(BucketSettings))
        return {value.name: {item.name: plain(one) for item, one in options if one != default_of(item)}}
    if is_dataclass(value):
        return {item.name: plain(getattr(value, item.name)) for item in fields(value)}
    return value


def _check_quota(limited: UserSettings | BucketSettings) -> None:
    if min(limited.quota or 0, limited.max_objects or 0) < 0:
        raise ValueError("quota and max_objects must not be negative")


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class UserSettings(HashableValue):
    """An entry of ``auth.users``: an additional account with one key pair."""

    access_key: str = setting(REQUIRED, "Access key id.")
    secret_key: Secret = setting(REQUIRED, "Secret access key.")
    user_id: str = setting(
        "", "Canonical user id. Defaults to 64 hexadecimal digits derived from the access key."
    )
    display_name: str = setting("", "Name shown in owners and grants. Defaults to the access key.")
    email: str = setting("", "Email address by which an ACL can refer to the account.")
    quota: ByteSize | None = setting(None, "Maximum total size of the account's buckets, such as 50GiB.")
    max_objects: int | None = setting(None, "Maximum total number of objects in the account's buckets.")

    def __post_init__(self) -> None:
        """Check the quota. Raises ValueError."""
        _check_quota(self)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class AuthSettings(HashableValue):
    """Section ``auth``: accounts, and how requests are authenticated.

    The first account administers the server. ``access_key`` to ``email`` are about it.
    """

    access_key: str = setting(DEFAULT_ACCESS_KEY, "Access key id of the root account.")
    secret_key: Secret = setting(
        lambda: DefaultSecret(DEFAULT_SECRET_KEY),
        "Secret access key of the root account. If no credentials are configured, the public defaults work "
        "only from this machine. If you configure those same values, they also work from private networks.",
    )
    user_id: str = setting(
        "", "Canonical user id of the root account. Defaults to the id recorded in the store."
    )
    display_name: str = setting("", "Display name of the root account. Defaults to the access key.")
    email: str = setting("", "Email address of the root account.")
    users: tuple[UserSettings, ...] = setting(
        (),
        "Additional accounts: a list of {access_key, secret_key, user_id, display_name, email, quota, "
        "max_objects}.",
    )
    key_file: Path | None = setting(
        None,
        "File with the key from which users' secret keys are derived. Defaults to DIR.key next to the data "
        "directory DIR (DIR/users.key with `bleepstore server`), created when a user first gets an access "
        "key. Keep a copy, unless your backups to a URL include it (backup.include_keys).",
    )
    acls: Literal["enabled", "disabled"] = setting(
        "enabled",
        "'disabled': ACLs grant nothing, and a bucket's owner owns all its objects (AWS's "
        "BucketOwnerEnforced).",
    )
    legacy_sigv2: Literal["off", "presigned", "all"] = setting(
        "presigned",
        "Where Signature Version 2 is accepted. 'presigned': in presigned URLs and forms, as boto3 and the "
        "AWS CLI create them in us-east-1. 'all': also in headers. 'off': nowhere.",
    )


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class MetadataSettings(HashableValue):
    """Section ``metadata``. The settings of an engine are in ``metadata.NAME``."""

    engine: str = setting("sqlite", "Name of the metadata engine: sqlite, raft, or one provided by a plugin.")
    durability: Literal["full", "relaxed"] = setting(
        "full",
        "'full': an acknowledged write survives a power failure. 'relaxed': it survives only a process "
        "crash.",
    )


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class StorageSettings(HashableValue):
    """Section ``storage``. The settings of a backend are in ``storage.NAME``."""

    backend: str = setting(
        "local", "Name of the storage backend: local, files, aws, gcp, azure, or one provided by a plugin."
    )
    inline_limit: int = setting(
        64 * 1024,
        "Objects up to this size, in bytes, are stored in the metadata database if the engine supports it.",
    )
    replicas: int = setting(2, "Number of nodes in a cluster that keep a copy of each file.")
    sync: int = setting(
        2,
        "Number of copies in a cluster that must be durable before a write is acknowledged. If the cluster "
        "has fewer nodes, every node must have a copy.",
    )
    encrypted_at_rest: bool = setting(
        False,
        "Declares that the disk is encrypted. Responses then include x-amz-server-side-encryption: AES256, "
        "and the server does not encrypt such uploads again, unless it has a root key.",
    )
    cold_classes: Literal["refuse", "accept", "archive"] = setting(
        "refuse",
        "How to handle the storage classes GLACIER and DEEP_ARCHIVE. 'refuse': return 501 NotImplemented. "
        "'accept': record the class as a label; the data does not move and stays readable. 'archive' "
        "(requires server.for_tests): the object can be read only after RestoreObject, as on AWS.",
    )


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class EncryptionSettings(HashableValue):
    """Section ``encryption``. The settings of a key provider are in ``encryption.NAME``."""

    root_key_file: Path | None = setting(
        None,
        "File with the root key, from `bleepstore key create FILE`. With a root key, all new objects are "
        "encrypted. If you lose the key, you lose those objects. Keep it outside the data directory.",
    )
    root_key: Secret | None = setting(None, "The root key itself, instead of a file: 32 bytes as base64.")
    root_kms_key: str = setting("", "A key in the key provider to use as the root key, instead of a file.")
    kms: str = setting(
        "local", "Name of the key provider for SSE-KMS: local, transit, aws, or one provided by a plugin."
    )
    kms_key: str = setting("", "Default KMS key, for requests and buckets that do not specify one.")
    kms_keys: tuple[str, ...] = setting(
        (),
        "Additional KMS keys that clients may use, or '*' for all. The local provider has only these keys. "
        "With other providers, the default is all of their keys.",
    )

    @property
    def has_root_key(self) -> bool:
        """Whether a root key is configured."""
        return bool(self.root_key_file or self.root_key or self.root_kms_key)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class PluginsSettings(HashableValue):
    """Section ``plugins``."""

    disabled: tuple[str, ...] = setting((), "Names of installed plugins that should not be loaded.")


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class UpkeepSettings(HashableValue):
    """Section ``upkeep``: background work."""

    interval: int = setting(60, "Seconds between garbage collection runs.")
    upload_expiry_days: int = setting(
        7,
        "Abort an unfinished multipart upload after this many days without a new part. GetPart stops serving "
        "a completed upload after the same period.",
    )
    scrub_days: int = setting(
        30,
        "Number of days over which the server reads and verifies all stored data. 0 disables scrubbing. The "
        "default applies only to local storage.",
    )


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class LifecycleSettings(HashableValue):
    """Section ``lifecycle``: how lifecycle rules count time."""

    day: Duration = setting(
        Duration(DAY),
        "Length of a day in lifecycle rules. With 10s, a 3-day rule takes effect after 30 seconds. Change "
        "this only to test rules, never for a store with objects that you need.",
    )
    paused: bool = setting(False, "Pause all lifecycle rules, for example while you review them.")


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class BucketLoggingSettings(HashableValue):
    """Section ``bucket_logging``: access logs that are written into buckets (PutBucketLogging)."""

    interval: Duration = setting(
        Duration(5 * Duration.UNITS["m"]), "How often log lines are delivered to their target buckets."
    )
    file_size: ByteSize = setting(ByteSize(5 * 1024**2), "Deliver log lines early once they reach this size.")
    backlog: ByteSize = setting(
        ByteSize(1024**3),
        "Maximum size of undelivered log lines per node. At this limit, new lines are dropped.",
    )


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class EventSettings(HashableValue):
    """Section ``events``: events that a notification target or a plugin's sink has not accepted yet."""

    keep_days: int = setting(7, "Days after which undelivered events are dropped.")
    backlog: int = setting(
        1_000_000,
        "Maximum number of undelivered events. If there are more, the oldest are dropped, except for "
        "accounts that use no more than an equal share.",
    )


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class TargetSettings(HashableValue):
    """An entry of ``notifications.targets``. Kinds of targets add settings of their own."""

    name: str = field(metadata={"internal": True})
    type: str = setting(REQUIRED, "Target type, such as webhook.")
    format: Literal["aws", "minio"] = setting(
        "aws", "Message format. 'minio': include the fields that MinIO adds."
    )
    arn: str = setting(
        "",
        "Additional ARN by which notification configurations can refer to the target, such as "
        "arn:aws:sqs:us-east-1:000000000000:jobs.",
    )
    sources: tuple[str, ...] = setting(
        (),
        "The buckets that may use the target: BUCKET (owned by the root account), OWNER/BUCKET or OWNER/*. "
        "By default, only the root account's buckets may use it.",
    )
    options: Any = field(default=None, metadata={"internal": True})
    """The settings of its kind: an instance of ``spec.section``."""
    spec: TargetSpec = field(metadata={"internal": True})

    @property
    def arns(self) -> tuple[str, ...]:
        """The ARNs by which notification configurations can name the target."""
        own = tuple(f"arn:{vendor}:sqs::{self.name}:{self.type}" for vendor in ("bleepstore", "minio"))
        return (*own, self.arn) if self.arn else own


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class NotificationSettings(HashableValue):
    """Section ``notifications``: programs that receive events about changed objects."""

    targets: Mapping[str, TargetSettings] = setting(
        dict,
        "Bucket notification targets: {NAME: {type: webhook, url: URL}}. A target's ARN is "
        "arn:bleepstore:sqs::NAME:TYPE.",
    )


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class MetricsSettings(HashableValue):
    """Section ``metrics``: the page ``/_bleepstore/metrics`` for Prometheus."""

    enabled: bool = setting(True, "Count requests, and serve metrics at /_bleepstore/metrics.")
    token: Secret | None = setting(
        None,
        "Bearer token for scrapers on other machines. Scrapers on this machine need no token unless they "
        "connect through a proxy.",
    )


class BucketDocument(str):
    """A configuration of a bucket in the JSON of ``aws s3api``."""

    __slots__ = ()


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class BucketSettings(HashableValue):
    """An entry of ``buckets`` that has settings."""

    name: str = field(metadata={"internal": True})
    public: Literal["off", "read"] = setting(
        "off", "'read': a policy statement lets everyone read the objects without a signature."
    )
    cors: tuple[str, ...] = setting((), "Origins whose web pages may use the bucket. '*' allows all.")
    quota: ByteSize | None = setting(None, "Maximum size of the bucket, such as 50GiB or 500MB.")
    max_objects: int | None = setting(None, "Maximum number of objects in the bucket.")
    keep_deleted: Duration | None = setting(
        None, "How long to keep deleted and replaced objects, in days, such as 30d. Enables versioning."
    )
    versioning: bool | None = setting(None, "true enables versioning, and false suspends it.")
    lifecycle: BucketDocument | None = setting(
        None, "Lifecycle rules: [{prefix: tmp/, expire: 7d}], or the JSON of aws s3api, or its file."
    )
    notifications: BucketDocument | None = setting(
        None,
        "Event notifications: [{target: NAME, events: [created, removed], prefix: in/, suffix: .jpg}], or "
        "the JSON of aws s3api, or its file.",
    )
    policy: BucketDocument | None = setting(None, "A bucket policy, or the path of a file that contains one.")
    only_creates: bool = field(default=False, compare=False, metadata={"internal": True})
    """A command names the bucket. That is not an entry, so it neither keeps nor changes one."""
    initial_policy: str | None = field(default=None, metadata={"internal": True})
    """A valid bucket policy as JSON, which the bucket gets only if this start creates it."""

    def __post_init__(self) -> None:
        """Check the values. Raises ValueError."""
        days, rest = divmod(self.keep_deleted or DAY, DAY)
        if self.keep_deleted == 0 or rest or days > 36_500:
            raise ValueError(f"keep_deleted: expected 1d to 36500d, found {self.keep_deleted}")
        if self.keep_deleted is not None and self.versioning is False:
            raise ValueError("versioning: cannot be false, because keep_deleted needs it")
        for origin in self.cors:
            if origin.count("*") > 1 or origin.endswith("/"):
                raise ValueError(f"cors: {origin!r} is not an origin, such as https://shop.example or *")
        _check_quota(self)


class PolicyDocument(str):
    """A policy as JSON. A configuration has it as a section, as a text, or in a file."""

    __slots__ = ()


_RIGHTS = (
    "Permissions: read-only, read-write, write-only or admin, for all buckets, one bucket (read-write:lake) "
    "or a folder (read-write:lake/raw/). Also accepts the name of a built-in policy or of one in `policies`."
)
_POLICY = "A policy document, or the path of a file that contains one."
_KEY_FILE = "File with the secret access key, instead of secret_key."


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class AccessKeySettings(HashableValue):
    """An entry of ``keys`` of a user."""

    access_key: str = setting(REQUIRED, "Access key id.")
    secret_key: Secret = setting(lambda: Secret(""), "Secret access key: 8 to 256 characters.")
    secret_key_file: Path | None = setting(None, _KEY_FILE)
    expires: str = setting("", "When the access key expires, such as 2030-01-31T12:00:00Z.")
    policy: PolicyDocument | None = setting(
        None, f"{_POLICY} It restricts the user's permissions for this access key."
    )


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class IamUserSettings(HashableValue):
    """An entry of ``users``: a user of the first account. The loader reads ``secret_key_file``."""

    name: str = setting("", "Name of the user. Defaults to the access key.")
    access_key: str = setting(REQUIRED, "Access key id.")
    secret_key: Secret = setting(lambda: Secret(""), "Secret access key: 8 to 256 characters.")
    secret_key_file: Path | None = setting(None, _KEY_FILE)
    rights: tuple[str, ...] = setting((), _RIGHTS)
    policy: PolicyDocument | None = setting(None, _POLICY)
    groups: tuple[str, ...] = setting((), "Names of groups in `groups`.")
    keys: tuple[AccessKeySettings, ...] = setting(
        (), "Additional access keys: a list of {access_key, secret_key or secret_key_file, expires, policy}."
    )

    @property
    def user_name(self) -> str:
        """The user's ``name``, or else its access key."""
        return self.name or self.access_key

    @property
    def key_pairs(self) -> tuple[AccessKeySettings, ...]:
        """The key of the entry itself, then ``keys``."""
        first = AccessKeySettings(
            access_key=self.access_key, secret_key=self.secret_key, secret_key_file=self.secret_key_file
        )
        return (first, *self.keys)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class GroupSettings(HashableValue):
    """An entry of ``groups``."""

    rights: tuple[str, ...] = setting((), _RIGHTS)
    policy: PolicyDocument | None = setting(None, _POLICY)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Settings(HashableValue):
    """The whole configuration. ``sections`` has the plugins' sections, by dotted path (``storage.local``)."""

    data_dir: Path | None = setting(
        None,
        "Data directory, which contains metadata.db and objects. A command's DIR argument overrides it. To "
        "put either one elsewhere, set metadata.ENGINE.path or storage.local.root_dir.",
    )
    server: ServerSettings = setting(ServerSettings, "Where and how the server listens.")
    console: ConsoleSettings = setting(ConsoleSettings, "The web console.")
    auth: AuthSettings = setting(AuthSettings, "Accounts and authentication.")
    metadata: MetadataSettings = setting(MetadataSettings, "The metadata engine.")
    storage: StorageSettings = setting(StorageSettings, "The storage backend.")
    encryption: EncryptionSettings = setting(EncryptionSettings, "Encryption of stored objects.")
    plugins: PluginsSettings = setting(PluginsSettings, "Installed plugins.")
    upkeep: UpkeepSettings = setting(UpkeepSettings, "Background work.")
    lifecycle: LifecycleSettings = setting(LifecycleSettings, "Lifecycle rules.")
    bucket_logging: BucketLoggingSettings = setting(
        BucketLoggingSettings, "Access logs delivered to buckets."
    )
    notifications: NotificationSettings = setting(NotificationSettings, "Bucket notification targets.")
    events: EventSettings = setting(
        EventSettings, "The backlog of events for notification targets and plugins."
    )
    metrics: MetricsSettings = setting(MetricsSettings, "Prometheus metrics.")
    buckets: tuple[str | BucketSettings, ...] = setting(
        (),
        "Buckets to create at startup: NAME, NAME:public-read, or {NAME: {public: read, cors: [ORIGIN], "
        "quota: 50GiB, keep_deleted: 30d, versioning: true, lifecycle: RULES, notifications: RULES, policy: "
        "FILE}}. They belong to the root account, unless NAME is OWNER/BUCKET.",
    )
    users: tuple[IamUserSettings, ...] = setting(
        (),
        "Users to create in the root account at startup: ACCESS_KEY:SECRET_KEY:RIGHTS, or {access_key: KEY, "
        "secret_key: SECRET, rights: [read-write:lake]}.",
    )
    groups: Mapping[str, GroupSettings] = setting(
        dict, "Groups of users to create at startup: {NAME: {rights: [read-only:lake]}}."
    )
    policies: Mapping[str, PolicyDocument] = setting(
        dict, "Managed policies to create at startup: {NAME: DOCUMENT} or {NAME: FILE}."
    )
    sections: dict[str, Any] = field(default_factory=dict, metadata={"internal": True})
    sources: Mapping[str, str] = field(default_factory=dict, compare=False, metadata={"internal": True})
    """Source of each configured setting, by dotted path: ``FILE:LINE``, the name of a variable, or
    ``command line``."""
    expanded_secrets: tuple[Secret, ...] = field(default=(), compare=False, metadata={"internal": True})
    """Secrets that the file took from variables, also for settings whose type is not :class:`Secret`."""

    def shown(self, value: Any) -> Any:
        """The result of :func:`plain`, with ``***`` for each text in ``expanded_secrets``."""
        value = plain(value)
        if isinstance(value, list):
            return [self.shown(item) for item in value]
        if isinstance(value, dict):
            return {name: self.shown(item) for name, item in value.items()}
        return "***" if isinstance(value, str) and Secret(value) in self.expanded_secrets else value
