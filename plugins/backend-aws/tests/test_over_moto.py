"""Runs the tests of the contract with moto as the service."""

import asyncio

import pytest

from tests.support.emulators.aws_kit import AwsKit

pytestmark = [pytest.mark.system, pytest.mark.full]


class TestOverMoto(AwsKit):
    copies = copies_parts = False

    def spoils(self, key: str) -> bool:
        """moto cannot list keys with line ends, or does not accept them."""
        return "\n" in key or "\r" in key

    @pytest.fixture
    def upstream_name(self) -> str:
        return "moto"

    async def test_one_of_two_publishing_on_the_same_state_wins(self, storage, monkeypatch) -> None:
        """The two requests take turns, because moto can accept both if they arrive at the same time."""
        turn = asyncio.Lock()
        publish = self.publish

        async def publish_in_turn(*arguments, **options):
            async with turn:
                return await publish(*arguments, **options)

        monkeypatch.setattr(self, "publish", publish_in_turn)
        await super().test_one_of_two_publishing_on_the_same_state_wins(storage)
