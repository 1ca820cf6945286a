"""The keys, client, probe and backoff of a target on another server. All its source buckets share them.

So the connections to a target, and the requests that it gets during an outage, do not grow with the number
of rules.

The keys are those of the settings, or those of AWS's credential chain:
https://docs.aws.amazon.com/sdkref/latest/guide/standardized-credentials.html
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import AsyncIterable, Awaitable, Callable, Mapping
from time import monotonic
from typing import Any, NamedTuple

from bleepstore import __version__
from bleepstore.client import Client, ClientError, HttpTransport, Reply, Transport
from bleepstore.client.http_transport import MAX_IDLE_TIME
from bleepstore.exchange import Services
from bleepstore.metadata.replication import DOWN, REFUSING, WORKING
from bleepstore.secret import Secret
from bleepstore.turns import shielded

from bleepstore_features.replication.failures import KEY_ERRORS, NO_CREDENTIALS, is_temporary, unusable
from bleepstore_features.replication.sender_pacing import Pacing
from bleepstore_features.replication.settings import (
    ReplicationSettings,
    ReplicationTarget,
    replication_settings,
)

KEEP = 60.0
"""Seconds for which keys of the chain are used. botocore renews them at least ten minutes before they end."""
CHAIN_TIMEOUT = 30.0
USER_AGENT = f"BleepStore-replication/{__version__}"
BUSY_BUCKETS = 4
"""An account sends this multiple of ``replication.parallel`` keys to a target at once. So the large objects
of one bucket do not delay the others."""


class Keys(NamedTuple):
    access_key: str
    secret_key: Secret
    token: Secret | None


class TargetKeys:
    def __init__(self, name: str, target: ReplicationTarget) -> None:
        self._name = name
        self._target = target
        self._chain: Any = None
        """The credentials of botocore. Temporary ones renew themselves."""
        self._lookup: asyncio.Future[Keys] | None = None
        self._expires = 0.0

    async def current(self) -> Keys:
        """The keys for the next request. Raises ClientError NO_CREDENTIALS, which is temporary."""
        target = self._target
        if target.secret_key:
            return Keys(target.access_key, target.secret_key, target.session_token)
        if self._lookup is None or (self._lookup.done() and monotonic() >= self._expires):
            self._lookup = asyncio.ensure_future(asyncio.to_thread(self._ask_chain))
            self._lookup.add_done_callback(self._looked_up)
        try:
            async with asyncio.timeout(CHAIN_TIMEOUT):
                return await shielded(self._lookup)
        except TimeoutError:
            raise self._missing("the lookup timed out") from None

    def _looked_up(self, lookup: asyncio.Future[Keys]) -> None:
        has_keys = not lookup.cancelled() and lookup.exception() is None
        self._expires = monotonic() + KEEP if has_keys else 0.0

    def forget(self) -> None:
        """Forget keys that the target has refused.

        The chain starts again, because it reads files only once.
        """
        self._chain = None
        self._expires = 0.0

    def _ask_chain(self) -> Keys:
        """Get keys from botocore's credential chain.

        Runs in a thread, because the chain may start a process or send requests.
        """
        from botocore.session import Session

        try:
            self._chain = chain = self._chain or Session().get_credentials()
            frozen = chain and chain.get_frozen_credentials()
        except Exception as error:  # also those of JSON and of the system, if a process is the source
            self._chain = None
            raise self._missing(str(error) or type(error).__name__) from None
        if not frozen:
            raise self._missing("no variable, profile or role provides them")
        return Keys(frozen.access_key, Secret(frozen.secret_key), Secret(frozen.token or "") or None)

    def _missing(self, reason: str) -> ClientError:
        message = (
            f"AWS's credential chain found no credentials for replication.targets.{self._name}: {reason}"
        )
        return ClientError(503, NO_CREDENTIALS, message)


class TargetClient(Client):
    """Signs each request with the current keys of a target."""

    def __init__(self, transport: Transport, keys: TargetKeys, region: str, *, user_agent: str) -> None:
        super().__init__(transport, "", Secret(""), region, user_agent=user_agent)
        self._keys = keys

    async def request(
        self,
        method: str,
        path: str,
        query: Mapping[str, str] | None = None,
        headers: Mapping[str, str] | None = None,
        body: bytes | AsyncIterable[bytes] = b"",
        *,
        length: int | None = None,
        service: str = "s3",
    ) -> Reply:
        keys = await self._keys.current()
        if keys.token:
            headers = {**(headers or {}), "x-amz-security-token": keys.token.reveal()}
        signer = Client(
            self.transport, keys.access_key, keys.secret_key, self.region, user_agent=self.user_agent
        )
        try:
            return await signer.request(method, path, query, headers, body, length=length, service=service)
        except ClientError as error:
            if error.code in KEY_ERRORS or error.code == "SignatureDoesNotMatch":
                self._keys.forget()
            raise


class RemoteTarget:
    def __init__(self, name: str, settings: ReplicationSettings) -> None:
        self.logged_state = WORKING
        """The state of the last line in the log, until a probe succeeds."""
        self._name = name
        self._settings = settings
        self._keys = TargetKeys(name, settings.targets[name])
        self._client: Client | None = None
        self._used_at = 0.0
        self._probing = asyncio.Lock()
        self._identity: str | None = None
        self._probed_at = 0.0
        self._pacing = Pacing(settings.retry_interval / 1000)
        self._failure: ClientError | None = None
        """The error of the last probe."""
        self._retry_at = 0.0

    def client(self) -> Client:
        """The client for the target, which is created at first use. Raises ClientError."""
        if self._client is None:
            target = self._settings.targets[self._name]
            try:
                tls = None if target.ca_file is None else ssl.create_default_context(cafile=target.ca_file)
            except OSError as error:
                message = f"replication.targets.{self._name}.ca_file cannot be read: {error.strerror}."
                raise unusable(message) from error
            max_idle = BUSY_BUCKETS * self._settings.parallel
            # A PUT or DELETE that is sent twice makes two versions.
            transport = HttpTransport(
                target.url, tls, max_idle=max_idle, repeats_writes=False, proxy=target.proxy
            )
            self._client = TargetClient(transport, self._keys, target.region, user_agent=USER_AGENT)
        return self._client

    def is_current(self, client: Client) -> bool:
        """Whether a client has not been replaced. The last user of a replaced client must close it."""
        return client is self._client

    async def identity(self, probe: Callable[[Client], Awaitable[str]], max_age: float) -> str:
        """The result of ``probe``, or of an earlier one that is at most ``max_age`` seconds old.

        Raises ClientError. After an error, the same error is raised without a request until the delay ends.
        """
        async with self._probing:
            self._used_at = monotonic()
            if self._failure is not None and self.delay:
                raise self._failure.with_traceback(None)
            if self._identity is None or monotonic() - self._probed_at > max_age:
                await self._probe(probe)
            assert self._identity is not None
            return self._identity

    async def _probe(self, probe: Callable[[Client], Awaitable[str]]) -> None:
        self._identity = None
        try:
            self._identity = await probe(self.client())
        except ClientError as error:
            self._failure = error
            self._retry_at = monotonic() + self._pacing.next_delay(DOWN if is_temporary(error) else REFUSING)
            await self.aclose()
            self._client = None  # the next probe reads ca_file again
            raise
        self._failure = None
        self._probed_at = monotonic()
        self.logged_state = WORKING
        self._pacing.succeeded("")

    @property
    def delay(self) -> float:
        """Seconds until the next probe, if the last one has failed."""
        return 0.0 if self._failure is None else max(0.0, self._retry_at - monotonic())

    def is_failure(self, error: Exception) -> bool:
        """Whether this is the error of the last probe, and so that of all buckets."""
        return error is self._failure

    def doubt(self) -> None:
        """Make the next request a probe, after a request has failed."""
        self._identity = None

    def retry_now(self) -> None:
        self._identity = None
        self._retry_at = 0.0

    async def close_unused(self) -> None:
        if monotonic() - self._used_at > MAX_IDLE_TIME:
            await self.aclose()

    async def aclose(self) -> None:
        """Close idle connections."""
        if self._client is not None:
            await self._client.aclose()


def remote_target(services: Services, name: str) -> RemoteTarget | None:
    """The target of this process, or ``None`` if ``replication.targets`` does not have the name."""
    settings = replication_settings(services.settings)
    if name not in settings.targets:
        return None
    targets: dict[str, RemoteTarget] = services.shared.setdefault(RemoteTarget, {})
    if name not in targets:
        targets[name] = RemoteTarget(name, settings)
    return targets[name]
