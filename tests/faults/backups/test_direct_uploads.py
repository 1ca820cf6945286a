"""Google and Azure get a large file once, under its own name."""

import contextlib
import os

import pytest
from bleepstore.storage import Target, Unavailable
from bleepstore_backend_aws.staging import MAX_PARTS, part_size
from bleepstore_backend_azure.backup_target import AzureBackupTarget
from bleepstore_backend_azure.settings import AzureBackupSettings
from bleepstore_backend_azure.staging import MAX_BLOCKS
from bleepstore_backend_gcp.backup_target import GcpBackupTarget
from bleepstore_backend_gcp.settings import GcpBackupSettings
from bleepstore_backup.targets.files import TargetFailed, TargetFiles, whole

from tests.faults.backups.target_kinds import BUCKET, started
from tests.support.emulators import faulty_http, gcp_stub
from tests.support.encryption import MIB, content

pytestmark = pytest.mark.anyio
OURS = content(3 * MIB + 1)
THEIRS = content(3 * MIB + 2)


@pytest.fixture(
    scope="module", params=["gcp", pytest.param("azure", marks=[pytest.mark.system, pytest.mark.full])]
)
def cloud(request, tmp_path_factory):
    """The proxy before a service, and the variables that lead to it."""
    if request.param == "gcp":
        with gcp_stub.strict(BUCKET) as stub:
            yield stub, {"STORAGE_EMULATOR_HOST": stub.endpoint}
    else:
        with (
            started("azure", tmp_path_factory.mktemp("azure")) as service,
            faulty_http.faulty(service.endpoint) as proxy,
        ):
            yield proxy, service.access(proxy.endpoint)


@pytest.fixture
async def files(cloud, monkeypatch):
    (proxy, environ) = cloud
    prefix = os.urandom(4).hex()
    for name, value in environ.items():
        monkeypatch.setenv(name, value)
    if isinstance(proxy, gcp_stub.Stub):
        backend = GcpBackupTarget(GcpBackupSettings(bucket=BUCKET, prefix=prefix, buffer_mib=1))
    else:
        backend = AzureBackupTarget(AzureBackupSettings(container=BUCKET, prefix=prefix, block_mib=1))
    await backend.start("backups", fresh=True)
    proxy.seen.clear()
    yield TargetFiles("URL", backend, [bytes(32)])
    proxy.disarm()
    await backend.stop()


async def write(files, data, *, halfway=None, **options):
    """``halfway`` is awaited after the first bytes were sent."""

    async def pieces():
        yield data[: -MIB // 2]
        await halfway()
        yield data[-MIB // 2 :]

    return await files.write("blobs/a", pieces() if halfway else whole(data), len(data), **options)


async def read(files):
    return b"".join([piece async for piece in files.read("blobs/a")])


@pytest.mark.full
async def test_large_file_is_sent_once_and_nothing_is_copied_or_deleted(cloud, files):
    assert await write(files, OURS)
    requests = [request for request in cloud[0].seen if request.method not in ("GET", "HEAD")]
    assert sum(len(request.body) for request in requests) < len(OURS) * 1.01
    for request in requests:
        assert request.method != "DELETE"
        assert not any(
            word in f"{request.target}{request.headers}" for word in ("staging", "rewrite", "copy")
        )
    assert await read(files) == OURS


async def test_existing_file_stays_unless_it_is_replaced(files):
    await write(files, THEIRS)
    assert not await write(files, OURS)
    assert await read(files) == THEIRS
    assert await write(files, OURS, replace=True)
    assert await read(files) == OURS


async def test_sealed_upload_is_invisible_and_does_not_block_its_name(files):
    staged = await files.backend.stage("0" * 32, size=len(THEIRS), target=Target(bucket="blobs", key="a"))
    await staged.write(THEIRS)
    await staged.seal()
    assert await files.size("blobs/a") is None
    assert not [file async for file in files.listing("blobs")]
    assert await write(files, OURS)
    await staged.discard()
    assert await read(files) == OURS


@pytest.mark.parametrize("replace", [False, True])
async def test_two_writers_of_one_name_do_not_mix_their_bytes(files, replace):
    is_written = False
    try:
        is_written = await write(files, OURS, halfway=lambda: write(files, THEIRS), replace=replace)
    except TargetFailed as failure:
        if not (replace and isinstance(failure.__cause__, Unavailable)):
            raise
    assert not is_written
    assert await read(files) == THEIRS


async def test_lost_response_to_the_last_request_is_no_failure(cloud, files):
    async def arm():
        is_gcp = isinstance(cloud[0], gcp_stub.Stub)
        cloud[0].arm(faulty_http.lost, **({"header": "x-goog-hash"} if is_gcp else {"target": "blocklist"}))

    assert await write(files, OURS, halfway=arm)
    assert await read(files) == OURS


@pytest.mark.full
@pytest.mark.parametrize("size", [195 << 30, 196 << 30, 5 << 40, 50_000 << 30])
async def test_blocks_and_parts_are_as_small_as_their_number_allows(size, monkeypatch):
    monkeypatch.setenv("AZURE_STORAGE_SAS_TOKEN", "sig=unused")
    backend = AzureBackupTarget(AzureBackupSettings(container="c", endpoint="http://127.0.0.1/account"))
    async with contextlib.AsyncExitStack() as stack:
        stack.push_async_callback(backend.stop)
        block = (await backend.stage("0" * 32, size=size, target=Target(bucket="b", key="a"))).filling.size
    assert (block - MIB) * MAX_BLOCKS < size <= block * MAX_BLOCKS
    assert size <= part_size(8 * MIB, size, 1) * MAX_PARTS


@pytest.mark.full
@pytest.mark.parametrize("settings", [{}, {"timeout": 300}])
async def test_retries_of_google_outlast_its_timeout(settings):
    section = GcpBackupSettings(bucket="b", **settings)
    assert section.deadline > section.timeout
