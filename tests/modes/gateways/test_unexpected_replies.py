"""Replies of real clouds and their proxies that the emulators do not send."""

import json
import re
import time

import pytest
from bleepstore.storage import BackendFailed, Blob, StorageFault, Unavailable
from bleepstore_backend_aws.backend import AwsBackend
from bleepstore_backend_aws.settings import AwsGatewaySettings
from bleepstore_backend_azure.backend import AzureBackend
from bleepstore_backend_azure.settings import AzureGatewaySettings
from bleepstore_backend_gcp.backend import GcpBackend
from bleepstore_backend_gcp.settings import GcpGatewaySettings

from tests.modes.gateways.used_buckets import in_each_cloud
from tests.support.emulators import azure_faults, gcp_stub
from tests.support.emulators.faulty_http import after, cut_in_headers, faulty, refused

pytestmark = [pytest.mark.anyio, pytest.mark.system]

BACKENDS = {
    "aws": (AwsBackend, AwsGatewaySettings, {"attempts": 1}),
    "gcp": (GcpBackend, GcpGatewaySettings, {"deadline": 1}),
    "azure": (AzureBackend, AzureGatewaySettings, {"attempts": 1}),
}
ALWAYS = 10_000
REFUSED = {"aws": refused, "gcp": gcp_stub.refused, "azure": azure_faults.refused}
FIELDS = {
    "size": {"aws": "Size", "gcp": "size", "azure": "Content-Length", "header": "content-length"},
    "date": {
        "aws": "LastModified",
        "gcp": "timeCreated",
        "azure": "Last-Modified",
        "header": "last-modified",
    },
    "token": {"aws": "ETag", "gcp": "generation", "azure": "Etag", "header": "etag"},
}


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


@in_each_cloud
async def test_unknown_error_code_means_neither_missing_nor_changed(storage, used, proxy):
    found = await storage.stat("b/odd")
    blob = Blob(name=found.name, size=found.size, token=found.token)
    for status in (400, 404, 412):
        proxy.disarm()
        proxy.arm(REFUSED[used.backend](status, "SomethingNew"), times=ALWAYS)
        with pytest.raises(StorageFault) as read:
            await storage.open(blob)
        with pytest.raises(StorageFault) as delete:
            await storage.delete(blob.name, token=blob.token)
        assert {read.typename, delete.typename} <= {"AccessRefused", "BackendFailed", "Unsupported"}


@in_each_cloud
async def test_400_for_every_request_is_no_missing_object(storage, used, proxy):
    proxy.arm(REFUSED[used.backend](400, "TokenRefreshRequired"), times=ALWAYS)
    with pytest.raises(StorageFault, match="TokenRefreshRequired"):
        await storage.stat("b/odd")


async def test_single_400_for_head_is_not_taken_for_a_customer_key(storage, proxy):
    proxy.arm(refused(400), times=ALWAYS, method="HEAD")
    with pytest.raises(Unavailable):
        await storage.stat("b/odd")


def with_malformed(field, backend, *, only_in_listings):
    """Spoil one field of the object ``odd``."""
    name = FIELDS[field][backend]
    text = "" if field == "token" else "nonsense"

    def spoil_xml(entry):
        if b"odd<" not in entry[0]:
            return entry[0]
        return re.sub(f"(?<=<{name}>)[^<]*".encode(), text.encode(), entry[0])

    def act(request):
        status, headers, body = request.forward()
        if request.method == "HEAD":
            if "odd" in request.target and not only_in_listings:
                headers[FIELDS[field]["header"]] = text
        elif backend == "gcp":
            reply = json.loads(body)
            for item in reply.get("items", [] if only_in_listings else [reply]):
                if item["name"].endswith("odd"):
                    item[name] = text
            body = json.dumps(reply).encode()
        else:
            body = re.sub(rb"<(Contents|Blob)>.*?</\1>", spoil_xml, body)
        if request.method != "HEAD":
            headers["content-length"] = str(len(body))
        request.answer(status, headers, body)

    return act


@in_each_cloud
@pytest.mark.parametrize("field", FIELDS)
async def test_malformed_field_affects_only_its_object(storage, used, proxy, field):
    expected = [(listed.key, listed.size, listed.token) async for listed in storage.objects("b")]

    proxy.arm(with_malformed(field, used.backend, only_in_listings=True), times=ALWAYS)
    assert [(listed.key, listed.size, listed.token) async for listed in storage.objects("b")] == expected

    page = await storage.read_page("", "", None, 10, by_folder=True)
    assert [(key, listed.size, listed.token) for key, listed in page.objects] == expected

    proxy.disarm()
    proxy.arm(with_malformed(field, used.backend, only_in_listings=False), times=ALWAYS)
    with pytest.raises(BackendFailed, match="b/odd"):
        await storage.stat("b/odd")
    first, odd, last = await anext(storage.entries("b"))
    assert (first.key, last.key) == ("a", "z")
    assert "malformed" in odd.cause
