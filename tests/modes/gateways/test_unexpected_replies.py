"""Replies of real clouds and their proxies that the emulators do not send."""

import time

import pytest
from bleepstore.storage import Unavailable
from bleepstore_backend_aws.backend import AwsBackend
from bleepstore_backend_aws.settings import AwsGatewaySettings
from bleepstore_backend_azure.backend import AzureBackend
from bleepstore_backend_azure.settings import AzureGatewaySettings
from bleepstore_backend_gcp.backend import GcpBackend
from bleepstore_backend_gcp.settings import GcpGatewaySettings

from tests.modes.gateways.used_buckets import in_each_cloud
from tests.support.emulators.faulty_http import after, cut_in_headers, faulty

pytestmark = [pytest.mark.anyio, pytest.mark.system]

BACKENDS = {
    "aws": (AwsBackend, AwsGatewaySettings, {"attempts": 1}),
    "gcp": (GcpBackend, GcpGatewaySettings, {"deadline": 1}),
    "azure": (AzureBackend, AzureGatewaySettings, {"attempts": 1}),
}
ALWAYS = 10_000


@pytest.fixture
def anyio_backend():
    return "asyncio"


@pytest.fixture
def proxy(used):
    with faulty(used.endpoint) as faults:
        yield faults


@pytest.fixture
def timeout():
    return 60


@pytest.fixture
async def storage(used, proxy, timeout, monkeypatch):
    """A backend that serves the objects ``a``, ``odd`` and ``z`` as the bucket ``b``."""
    for name, value in used.upstream.environ.items():
        monkeypatch.setenv(name, value)
    for key in ("a", "odd", "z"):
        used.put(key)
    backend, settings, hurry = BACKENDS[used.backend]
    section = {**used.upstream.storage[used.backend], **hurry, used.endpoint_setting: proxy.endpoint}
    section |= {"prefix": used.prefix, "as_bucket": "b", "read_only": True, "timeout": timeout}
    storage = backend(settings(**section))
    await storage.service()
    yield storage
    await storage.stop()


@in_each_cloud
@pytest.mark.parametrize("timeout", [1])
async def test_listing_may_take_longer_than_the_timeout(storage, proxy):
    proxy.arm(after(lambda: time.sleep(1.6)), times=ALWAYS)
    assert [listed.key async for listed in storage.objects("b")] == ["a", "odd", "z"]


@in_each_cloud
async def test_reply_that_ends_within_its_headers_is_unavailable(storage, proxy):
    proxy.arm(cut_in_headers, times=ALWAYS)
    with pytest.raises(Unavailable, match="odd"):
        await storage.stat("b/odd")
