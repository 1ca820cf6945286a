"""Runs the tests of the contract with BleepStore as the service."""

import pytest

from tests.support.emulators.aws_kit import AwsKit

pytestmark = pytest.mark.system  # takes minutes


class TestOverBleepStore(AwsKit):
    @pytest.fixture
    def upstream_name(self) -> str:
        return "bleepstore"
