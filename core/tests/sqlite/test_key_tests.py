"""The test of a data key that a key service has wrapped."""

import pytest
from bleepstore.kms import KeyProvider, KeyUnavailable
from bleepstore.metadata import DataKey
from bleepstore.settings import EncryptionSettings
from bleepstore.sqlite.key_rows import KeyRow
from bleepstore.sqlite.key_tests import KeyTests


class Service(KeyProvider):
    """Unwraps only b"good", and fails the first ``failures`` calls of ``unwrap``."""

    def __init__(self, failures):
        self.failures = failures

    async def describe(self, key):
        return key

    async def wrap(self, arn, secret, context):
        return b"good"

    async def unwrap(self, arn, wrapped, context):
        self.failures -= 1
        if self.failures >= 0 or wrapped != b"good":
            raise KeyUnavailable("refused")
        return bytes(32)


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("wrapped", "failures", "state"),
    [
        pytest.param(b"good", 0, "intact", id="intact key"),
        pytest.param(b"good", 1, "intact", id="service fails once"),
        pytest.param(b"good", 9, "unchecked", id="service is down"),
        pytest.param(b"gold", 0, "damaged", id="damaged key"),
    ],
)
async def test_refusal_means_damage_only_while_the_service_works(wrapped, failures, state):
    key = DataKey(id="1", kms_key="arn", generation=1, provider="kms", provider_key="arn", wrapped=wrapped)
    tests = KeyTests(None, [], EncryptionSettings(), lambda _: Service(failures))

    tested = await tests.test(KeyRow(key, "unchecked"))

    assert tested.state == state
