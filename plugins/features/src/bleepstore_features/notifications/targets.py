"""The notification targets in the configuration, by name and ARN, and single messages for them."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from urllib.parse import urlsplit

from bleepstore.auth.policies.named_buckets import is_among_sources
from bleepstore.event_messages import TEST_EVENT, test_body
from bleepstore.exchange import Services
from bleepstore.http.outgoing_proxy import ENVIRONMENT
from bleepstore.http.outgoing_tls import certificate_fault
from bleepstore.metadata import BucketRecord
from bleepstore.notifications import Notification, NotificationTarget
from bleepstore.secret import Secret, SecretUrl
from bleepstore.settings import TargetSettings, settable
from bleepstore.shares import Slots

_ARN = re.compile(r"arn:(?:bleepstore|minio):sqs:[^:]*:([^:]+):([^:]+)")
TESTS = 4
"""Requests that test targets at the same time. As many further accounts can run one each."""
MAX_REASON = 500
"""Characters of a failure that are kept."""
SHORT_SECRET = 8
"""A secret with fewer characters can be a part of other words by chance."""


class TargetFailed(Exception):
    """A target did not accept a message. The text has the reason, without secrets."""


class Targets:
    """The targets of one process."""

    def __init__(self, clock: Callable[[], int] = int) -> None:
        # The clock returns milliseconds since 1970.
        self.tests = Slots(TESTS, spare=TESTS)
        """The slots for requests that test targets. Each test opens new connections."""
        self.running: dict[str, NotificationTarget] = {}
        """The targets that deliver events, by name, if this process delivers them."""
        self._clock = clock
        self._types: dict[str, str] = {}
        self._arns: dict[str, str] = {}
        self._settings: Mapping[str, TargetSettings] = {}

    @classmethod
    def of(cls, services: Services) -> Targets:
        """The targets that requests to this server can name."""
        targets: Targets | None = services.shared.get(Targets)
        configured = services.settings.notifications.targets
        # A test server gets other targets with each configuration file.
        if targets is None or targets._settings != configured:
            targets = services.shared[Targets] = cls(services.clock)
            targets._settings = configured
            for settings in configured.values():
                targets.add(settings.name, settings.type, settings.arn)
        return targets

    def add(self, name: str, type: str, arn: str = "") -> None:
        """Add a target. ``arn``: a further ARN, for programs that were written for AWS."""
        self._types[name] = type
        if arn:
            self._arns[arn] = name

    def find(self, arn: str) -> str | None:
        """The name of the target with this ARN, or ``None``.

        A target has the ARN ``arn:bleepstore:sqs::NAME:TYPE``, the same with ``minio`` (with any
        region), and the one in its settings.
        """
        if arn in self._arns:
            return self._arns[arn]
        match = _ARN.fullmatch(arn)
        return match[1] if match and self._types.get(match[1]) == match[2] else None

    async def check(self, name: str) -> None:
        """Connect to a target. Raises TargetFailed."""
        await deliver_once(self._settings[name], None)

    async def send_test(self, name: str, bucket: str, request_id: str, host_id: str) -> None:
        """Deliver an ``s3:TestEvent`` to a target. Raises TargetFailed.

        MinIO sends no such message, so targets with its format get none.
        """
        if self._settings[name].format != "minio":
            await deliver_test(self._settings[name], bucket, request_id, host_id, self._clock())


def is_source(services: Services, name: str, bucket: BucketRecord) -> bool:
    """Whether a bucket may use the target with this name."""
    target = services.settings.notifications.targets.get(name)
    if target is None:
        return True
    return is_among_sources(services, f"notifications.targets.{name}.sources", target.sources, bucket)


async def deliver_test(
    target: TargetSettings,
    bucket: str,
    request_id: str,
    host_id: str,
    at: int,
    running: NotificationTarget | None = None,
) -> None:
    """Deliver an ``s3:TestEvent``, by ``running`` or else over a new connection. Raises TargetFailed.

    ``at``: milliseconds since 1970.
    """
    body = test_body(bucket, at, request_id, host_id, target.format)
    message = Notification(id=request_id, event=TEST_EVENT, bucket=bucket, key="", body=body)
    if running is None:
        await deliver_once(target, message)
        return
    try:
        await running.deliver(message)
    except Exception as error:
        raise TargetFailed(reason(error, target)) from None


async def deliver_once(target: TargetSettings, notification: Notification | None) -> None:
    """Deliver one message over a new connection. ``None``: only connect. Raises TargetFailed."""
    try:
        delivery = target.spec.build(target.options)
        try:
            await (delivery.check() if notification is None else delivery.deliver(notification))
        finally:
            await delivery.close()
    except Exception as error:
        raise TargetFailed(reason(error, target)) from None


def reason(error: BaseException, target: TargetSettings) -> str:
    """An exception in one line. Secrets in the settings of the target are replaced by their placeholders."""
    text = certificate_fault(error) or str(getattr(error, "strerror", None) or error)
    if file := getattr(error, "filename", None):
        text = f"{file}: {text}"
    text = " ".join(text.split()) or type(error).__name__
    for item in settable(type(target.options)):
        value = getattr(target.options, item.name)
        if (
            not isinstance(value, Secret)
            or not value
            or (item.name, value.reveal()) == ("proxy", ENVIRONMENT)
        ):
            continue
        text = _replace(text, value.reveal(), repr(value))
        if isinstance(value, SecretUrl):
            url = urlsplit(value.reveal())
            for part in value.credentials:
                is_path = part == url.path.strip("/") and part not in (url.username, url.password)
                text = _replace(text, part, "***", before="/" if is_path else "")
    return text[:MAX_REASON]


def _replace(text: str, secret: str, placeholder: str, before: str = "") -> str:
    """A short secret is replaced only as a whole word, and only after the character ``before``."""
    if len(secret) >= SHORT_SECRET:
        return text.replace(secret, placeholder)
    start = f"(?<={before})" if before else "(?<![A-Za-z0-9])"
    return re.sub(f"{start}{re.escape(secret)}(?![A-Za-z0-9])", lambda _: placeholder, text)
