"""The section ``replication`` of the configuration."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from urllib.parse import urlsplit

from bleepstore.config.bucket_references import SOURCES, BucketReferences, SectionWithBuckets
from bleepstore.http.outgoing_proxy import PROXY_HELP, proxy_for
from bleepstore.secret import Secret, SecretUrl
from bleepstore.settings import Duration, Settings, setting

SECTION = "replication"


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class ReplicationTarget:
    """An entry of ``replication.targets``: a bucket of another S3 server."""

    endpoint: str = setting("", "URL of the target server. Defaults to AWS S3 in the given region.")
    region: str = setting("us-east-1", "Region of the bucket.")
    bucket: str = setting("", "Name of the bucket. Defaults to the target's name.")
    access_key: str = setting("", "Access key id.")
    secret_key: Secret | None = setting(None, "Secret access key.")
    session_token: Secret | None = setting(None, "Session token, for temporary credentials.")
    credential_chain: bool = setting(
        False,
        "Use the AWS credential chain instead of an access key: environment variables, profile, web "
        "identity, or the container or instance role. Requires botocore.",
    )
    proxy: SecretUrl | None = setting(None, PROXY_HELP)
    ca_file: Path | None = setting(None, "PEM file with the CA certificates to trust for the target server.")
    keep_encryption: bool = setting(
        True,
        "Ask the target server to encrypt replicas of encrypted objects. If false, its own defaults apply.",
    )
    sources: tuple[str, ...] = setting(
        (),
        "The buckets that may use the target: BUCKET (owned by the root account), OWNER/BUCKET or OWNER/*. "
        "By default, only the root account's buckets may use it.",
    )

    def __post_init__(self) -> None:
        try:
            parts = urlsplit(self.url)
            is_valid = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
        except ValueError:
            is_valid = False
        if "@" in self.url:  # the message must not show it
            raise ValueError("endpoint: put the keys into access_key and secret_key, not into the URL")
        if not is_valid or not self.url.isprintable() or "?" in self.url:
            raise ValueError(f"endpoint: {self.url!r} is not a URL, such as https://s3.example.com")
        if "/" in self.bucket:
            raise ValueError(f"bucket: {self.bucket!r} is not a valid bucket name")
        proxy_for(self.proxy, self.url)
        self._check_keys()

    def _check_keys(self) -> None:
        if self.credential_chain:
            if self.access_key or self.secret_key or self.session_token:
                raise ValueError("credential_chain: remove access_key, secret_key and session_token")
            if find_spec("botocore") is None:
                from bleepstore.optional.install_command import library_command

                command = library_command("botocore")
                raise ValueError(f"credential_chain: botocore is not installed: {command}")
        elif not (self.access_key and self.secret_key):
            name = "secret_key" if self.access_key else "access_key"
            raise ValueError(f"{name}: must be set, unless credential_chain is true")
        token = self.session_token.reveal() if self.session_token else ""
        if not (token.isascii() and token.isprintable()):
            raise ValueError("session_token: must be one line of ASCII characters")

    @property
    def url(self) -> str:
        """The endpoint, or its default."""
        return self.endpoint or f"https://s3.{self.region}.amazonaws.com"


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class ReplicationSettings(SectionWithBuckets):
    """Section ``replication``."""

    targets: Mapping[str, ReplicationTarget] = setting(
        dict,
        "Buckets on other servers: {NAME: {endpoint: URL, bucket: BUCKET, access_key: KEY, secret_key: "
        "SECRET}}. Rules refer to a target as arn:aws:s3:::NAME.",
    )
    parallel: int = setting(16, "Number of object keys replicated concurrently, per bucket and target.")
    retry_interval: Duration = setting(
        Duration(Duration.UNITS["m"]), "How long to wait before retrying a target that refused a request."
    )

    def __post_init__(self) -> None:
        if not 1 <= self.parallel <= 256:
            raise ValueError(f"parallel: expected 1 to 256, found {self.parallel}")
        if self.retry_interval < 100:
            raise ValueError(f"retry_interval: expected at least 100ms, found {self.retry_interval}")

    def bucket_references(self) -> Iterator[BucketReferences]:
        for name, target in self.targets.items():
            yield BucketReferences((SECTION, "targets", name, SOURCES), target.sources)


def replication_settings(settings: Settings) -> ReplicationSettings:
    """The section, or its defaults."""
    section = settings.sections.get(SECTION)  # a plugin can have this name while the feature is disabled
    return section if isinstance(section, ReplicationSettings) else ReplicationSettings()
