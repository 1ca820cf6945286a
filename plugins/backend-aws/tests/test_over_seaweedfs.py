"""Runs the tests of the contract with SeaweedFS as the service."""

import asyncio
import functools
from typing import Any

import pytest
from bleepstore.storage import Blob
from bleepstore_backend_aws import names
from bleepstore_testing.kits.native_storage import objects

from tests.support.emulators.aws_kit import AwsKit

pytestmark = [pytest.mark.system, pytest.mark.full]


class TestOverSeaweedFS(AwsKit):
    fingerprints = False  # a copied part has the ETag of its whole source

    def may_refuse(self, key: str) -> bool:
        """SeaweedFS stores no bytes under a name that ends in a slash, and the backend finds that out."""
        return key.endswith("/") or super().may_refuse(key)

    def spoils(self, key: str) -> bool:
        """Keys are paths: several slashes are one, and a segment has at most 255 bytes."""
        segments = names.name_of("kit", key, 10_000).replace("\\", "/").split("/")
        return "\\" in key or "" in segments or any(len(segment.encode()) > 255 for segment in segments)

    @pytest.fixture(autouse=True)
    def without_empty_metadata(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """SeaweedFS drops empty values."""
        monkeypatch.setattr(objects, "METADATA", {k: v for k, v in objects.METADATA.items() if v})

    def together(self, some: tuple[str, ...]) -> tuple[str, ...]:
        """There can be no object with the name of a folder."""
        held = super().together(some)
        return tuple(key for key in held if not any(other.startswith(f"{key}/") for other in held))

    @functools.cached_property
    def _alone(self) -> asyncio.Lock:
        return asyncio.Lock()

    async def complete(self, *upload: Any, expect: str | None = None) -> Blob:
        """One at a time: SeaweedFS lets both of two completions succeed, whatever their preconditions are."""
        async with self._alone:
            return await super().complete(*upload, expect=expect)

    @pytest.fixture
    def upstream_name(self) -> str:
        return "seaweedfs"
