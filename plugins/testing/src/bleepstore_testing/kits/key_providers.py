"""The code of ``bleepstore.testing.key_providers``, which describes its use."""

# ruff: noqa: D102 - the names of tests describe them
from __future__ import annotations

import asyncio
import base64
import traceback
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from contextlib import AbstractContextManager, suppress
from types import MappingProxyType
from typing import ClassVar, TypeAlias

import pytest
from bleepstore.kms import KeyProvider, KeyUnavailable, UnknownKey

from bleepstore_testing.kits import kit_plugin

__all__ = ["KeyProviderKit", "Outage", "ProviderFactory"]

ProviderFactory: TypeAlias = Callable[[], KeyProvider]
Outage: TypeAlias = Callable[[], AbstractContextManager[object]]

_SECRET = bytes(range(200, 232))
_CONTEXT = MappingProxyType({"bleepstore:data-key": "0123456789abcdef"})
_INVALID_NAMES = ("", " ", "two words", "key\r\nx-header: 1", "key?version=1", "key#", "%2e%2e", "k" * 3000)
_PARALLEL = 20


class KeyProviderKit:
    """The tests of a provider."""

    timeout: ClassVar[float] = 60.0
    """Seconds in which a call must return or raise."""
    unknown_key: ClassVar[str | None] = "alias/no-such-key"
    """A valid name that no key has. ``None``: every name is a key."""
    secrets: ClassVar[Collection[str]] = ()
    """Tokens and passwords in the settings of the provider. No error may contain them."""

    pytestmark = pytest.mark.anyio

    @pytest.fixture
    def keys(self) -> tuple[str, str]:
        """Return the names of two keys that exist. All tests may get the same keys."""
        raise NotImplementedError("the test class must define a fixture named keys")

    @pytest.fixture
    def make_provider(self) -> ProviderFactory:
        """Return a function that makes a new provider for the same keys."""
        raise NotImplementedError("the test class must define a fixture named make_provider")

    @pytest.fixture
    def outage(self) -> Outage:
        """Return a function for ``with outage():``. In the block, the service does not work."""
        pytest.skip("the class has no fixture named outage")

    # --- helpers of the tests ---------------------------------------------------------------------

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        """Report skipped tests, and let anyio run the tests. An override should call this method."""
        kit_plugin.register(metafunc)

    @pytest.fixture
    def anyio_backend(self) -> str:
        """The event loop of the server."""
        return "asyncio"

    @pytest.fixture
    async def provider(self, make_provider: ProviderFactory) -> AsyncIterator[KeyProvider]:
        """A provider that is closed after the test."""
        provider = make_provider()
        yield provider
        async with asyncio.timeout(self.timeout):
            await provider.close()

    async def wrapped(self, provider: KeyProvider, key: str) -> tuple[str, bytes]:
        """Return the ARN of the key, and a data key that it has wrapped."""
        async with asyncio.timeout(self.timeout):
            arn = await provider.describe(key)
            return arn, await provider.wrap(arn, _SECRET, _CONTEXT)

    async def fails(self, call: Awaitable[object]) -> KeyUnavailable:
        """Return the error of a call. It must be one line without secrets."""
        async with asyncio.timeout(self.timeout):
            with pytest.raises(KeyUnavailable) as caught:
                await call
        assert len(str(caught.value).splitlines()) == 1, f"{caught.value!r} must fit on one log line"
        text = "".join(traceback.format_exception(caught.value, limit=0)) + repr(caught.value)
        hidden = (*self.secrets, base64.b64encode(_SECRET).decode(), _SECRET.hex(), repr(_SECRET))
        assert not [secret for secret in hidden if secret in text], "the error contains a secret"
        return caught.value

    # --- names ------------------------------------------------------------------------------------

    async def test_each_key_has_its_own_arn(self, provider: KeyProvider, keys: tuple[str, str]) -> None:
        first, second = [await provider.describe(key) for key in keys]
        assert first != second
        for arn in (first, second):
            assert arn.startswith("arn:")
            assert arn.isascii()
            assert arn.isprintable()

    async def test_name_and_arn_describe_same_key(self, provider: KeyProvider, keys: tuple[str, str]) -> None:
        arn = await provider.describe(keys[0])
        assert await provider.describe(keys[0]) == arn
        assert await provider.describe(arn) == arn

    async def test_unknown_key_is_reported_and_not_created(self, provider: KeyProvider) -> None:
        if self.unknown_key is None:
            pytest.skip("every name is a key")
        for _ in range(2):
            assert isinstance(await self.fails(provider.describe(self.unknown_key)), UnknownKey)

    async def test_invalid_names_are_unknown_keys(self, provider: KeyProvider) -> None:
        for name in _INVALID_NAMES:
            assert isinstance(await self.fails(provider.describe(name)), UnknownKey), name

    async def test_name_with_path_does_not_select_another_key(
        self, provider: KeyProvider, keys: tuple[str, str]
    ) -> None:
        key = keys[0]
        arn = await provider.describe(keys[0])
        for name in (f"./{key}", f"other/../{key}", f"../keys/{key}", f"{key}/", f"{key}/.", f"{key}?a"):
            with suppress(UnknownKey):
                assert await provider.describe(name) != arn, name

    # --- data keys --------------------------------------------------------------------------------

    async def test_new_provider_unwraps_data_key(
        self, provider: KeyProvider, make_provider: ProviderFactory, keys: tuple[str, str]
    ) -> None:
        """The provider gets no call of ``describe`` first, as after a restart."""
        earlier = make_provider()
        arn, wrapped = await self.wrapped(earlier, keys[0])
        await earlier.close()
        assert await provider.unwrap(arn, wrapped, _CONTEXT) == _SECRET

    async def test_wrapped_key_does_not_contain_data_key(
        self, provider: KeyProvider, keys: tuple[str, str]
    ) -> None:
        _, wrapped = await self.wrapped(provider, keys[0])
        assert isinstance(wrapped, bytes)
        for form in (_SECRET, base64.b64encode(_SECRET).rstrip(b"="), _SECRET.hex().encode()):
            assert form not in wrapped

    async def test_unwrap_with_other_key_fails(self, provider: KeyProvider, keys: tuple[str, str]) -> None:
        _, wrapped = await self.wrapped(provider, keys[0])
        await self.fails(provider.unwrap(await provider.describe(keys[1]), wrapped, _CONTEXT))

    async def test_unwrap_with_other_context_fails(
        self, provider: KeyProvider, keys: tuple[str, str]
    ) -> None:
        arn, wrapped = await self.wrapped(provider, keys[0])
        for context in ({}, dict.fromkeys(_CONTEXT, "other"), {**_CONTEXT, "more": "1"}):
            await self.fails(provider.unwrap(arn, wrapped, context))

    async def test_order_of_context_does_not_matter(
        self, provider: KeyProvider, keys: tuple[str, str]
    ) -> None:
        arn = await provider.describe(keys[0])
        wrapped = await provider.wrap(arn, _SECRET, {"a": "Zürich", "b": "2"})
        assert await provider.unwrap(arn, wrapped, {"b": "2", "a": "Zürich"}) == _SECRET

    async def test_unwrap_of_damaged_key_fails(self, provider: KeyProvider, keys: tuple[str, str]) -> None:
        arn, wrapped = await self.wrapped(provider, keys[0])
        changed = bytearray(wrapped)
        changed[-8] ^= 1
        for damaged in (bytes(changed), wrapped[:-8], wrapped[:1], b"", b"\xff" * len(wrapped)):
            await self.fails(provider.unwrap(arn, damaged, _CONTEXT))

    async def test_concurrent_calls_return_their_own_data_keys(
        self, provider: KeyProvider, keys: tuple[str, str]
    ) -> None:
        arns = [await provider.describe(key) for key in keys]

        async def round_trip(n: int) -> bytes:
            arn = arns[n % 2]
            context = {"n": str(n)}
            return await provider.unwrap(arn, await provider.wrap(arn, bytes([n]) * 32, context), context)

        async with asyncio.timeout(self.timeout):
            results = await asyncio.gather(*map(round_trip, range(_PARALLEL)))
        assert results == [bytes([n]) * 32 for n in range(_PARALLEL)]

    # --- interruptions ----------------------------------------------------------------------------

    async def test_cancelled_call_leaves_provider_working(
        self, provider: KeyProvider, keys: tuple[str, str]
    ) -> None:
        arn, wrapped = await self.wrapped(provider, keys[0])
        for turns in range(12):
            call = asyncio.create_task(provider.wrap(arn, bytes(32), _CONTEXT))
            for _ in range(turns):
                await asyncio.sleep(0)
            call.cancel()
            await asyncio.wait([call], timeout=self.timeout)
            assert call.done()
        assert await provider.unwrap(arn, wrapped, _CONTEXT) == _SECRET

    async def test_provider_works_again_after_outage(
        self, outage: Outage, provider: KeyProvider, make_provider: ProviderFactory, keys: tuple[str, str]
    ) -> None:
        """An outage is not UnknownKey, which would tell clients that their request is wrong."""
        arn, wrapped = await self.wrapped(provider, keys[0])
        with outage():
            made_in_outage = make_provider()
            faults = await asyncio.gather(
                self.fails(provider.wrap(arn, _SECRET, _CONTEXT)),
                self.fails(provider.unwrap(arn, wrapped, _CONTEXT)),
                self.fails(made_in_outage.unwrap(arn, wrapped, _CONTEXT)),
            )
            assert not any(isinstance(fault, UnknownKey) for fault in faults)
            try:
                assert await made_in_outage.describe(keys[0]) == arn  # it may not need the service
            except KeyUnavailable as fault:
                assert not isinstance(fault, UnknownKey)  # noqa: PT017
        assert await provider.unwrap(arn, wrapped, _CONTEXT) == _SECRET
        assert await made_in_outage.unwrap(arn, wrapped, _CONTEXT) == _SECRET
        await made_in_outage.close()

    async def test_unused_provider_closes_twice(self, make_provider: ProviderFactory) -> None:
        provider = make_provider()
        async with asyncio.timeout(self.timeout):
            await provider.close()
            await provider.close()
