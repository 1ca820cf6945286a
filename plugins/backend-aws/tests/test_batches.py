"""A backup target writes and reads the files of a batch with parallel requests."""

import asyncio
import gc
import threading
from unittest.mock import Mock

import pytest
from bleepstore.storage import AccessRefused, BackendFailed
from bleepstore_backend_aws import batches
from bleepstore_backend_aws.backup_target import AwsBackupTarget
from bleepstore_backend_aws.settings import AwsBackupSettings

from tests.support.emulators.aws import BUCKET
from tests.support.emulators.aws_faults import faults
from tests.support.emulators.faulty_http import after, holding, lost, refused
from tests.support.waiting import PATIENCE

__all__ = ["faults"]

pytestmark = pytest.mark.anyio

FILES = {f"file-{number}": f"content {number}".encode() for number in range(12)}
STORED = {f"blobs/7f/{name}": content for name, content in FILES.items()}
LIMITS = dict.fromkeys(STORED, 100)


@pytest.fixture
def threads():
    return 32


@pytest.fixture
async def target(faults, prefix, threads, monkeypatch):
    monkeypatch.setattr("bleepstore_backend_aws.backup_target.WRITE_INTERVAL", 0)
    monkeypatch.setattr("botocore.retries.standard.ExponentialBackoff.delay_amount", lambda *_: 0.01)
    section = AwsBackupSettings(bucket=BUCKET, prefix=prefix, endpoint_url=faults.endpoint, threads=threads)
    target = AwsBackupTarget(section, is_cluster=False)
    await target.start("backups", fresh=True)
    yield target
    await target.stop()


def requests_for_files(faults):
    return [request for request in faults.seen if "/blobs/" in request.target]


async def test_batch_has_four_requests_in_flight_on_a_fast_link(target, faults, monkeypatch):
    monkeypatch.setattr("bleepstore_backend_aws.backup_target.FAST_SECONDS", PATIENCE)
    await target.write_batch("other", {"first": b"It shows that the link is fast."})
    together = threading.Barrier(4, timeout=PATIENCE)
    faults.arm(after(together.wait), times=2 * len(FILES), target="/blobs/")
    assert sorted(await target.write_batch("blobs/7f", FILES)) == sorted(FILES)
    assert await target.read_batch(LIMITS) == STORED
    assert len(requests_for_files(faults)) == 2 * len(FILES)


async def test_batch_has_one_request_in_flight_at_first_and_on_a_slow_link(target, monkeypatch):
    monkeypatch.setattr("bleepstore_backend_aws.backup_target.FAST_SECONDS", 0)
    monkeypatch.setattr(batches, "TURN_SECONDS", PATIENCE)
    await target.write_batch("other", {})  # it waits for the test of the precondition
    turns = Mock(wraps=target.calls.run)
    monkeypatch.setattr(target.calls, "run", turns)
    await target.write_batch("blobs/00", FILES)
    await target.write_batch("blobs/01", FILES)
    assert turns.call_count == 2


async def test_existing_file_is_left_out_and_not_replaced(target, upstream):
    await target.write_batch("blobs/7f", {"file-0": b"earlier"})
    written = await target.write_batch("blobs/7f", FILES)
    assert set(written) == FILES.keys() - {"file-0"}
    assert upstream("blobs/7f/file-0")["Body"] == b"earlier"


async def test_service_that_ignores_preconditions_gets_no_batch(target, faults):
    faults.arm(lambda request: request.answer(200, {}), header="if-none-match")
    with pytest.raises(BackendFailed, match="ignores If-None-Match"):
        await target.write_batch("blobs/7f", FILES)
    assert not requests_for_files(faults)


async def test_file_whose_response_was_lost_counts_as_written(target, faults):
    faults.arm(lost, method="PUT", target="file-3")
    assert sorted(await target.write_batch("blobs/7f", FILES)) == sorted(FILES)


@pytest.mark.parametrize("threads", [1])
async def test_refused_write_ends_the_batch_and_names_its_file(target, faults):
    faults.arm(refused(403, "AccessDenied"), method="PUT", target="file-2")
    with pytest.raises(AccessRefused, match=r"^blobs/7f/file-2: HTTP 403"):
        await target.write_batch("blobs/7f", FILES)
    assert len(requests_for_files(faults)) == 3


@pytest.mark.parametrize("threads", [1])
async def test_cancelled_batch_begins_no_further_file(target, faults, monkeypatch):
    monkeypatch.setattr(batches, "TURN_SECONDS", PATIENCE)
    arrived = threading.Event()
    proceed = threading.Event()
    faults.arm(holding(arrived, proceed), target="file-0")
    writing = asyncio.create_task(target.write_batch("blobs/7f", FILES))
    await asyncio.to_thread(arrived.wait, PATIENCE)
    writing.cancel()
    await asyncio.wait([writing])
    proceed.set()
    await target.calls.stop()
    assert len(requests_for_files(faults)) == 1


@pytest.mark.parametrize("threads", [1])
async def test_batches_take_turns_in_a_thread(target, faults, monkeypatch):
    monkeypatch.setattr(batches, "TURN_SECONDS", 0)
    await asyncio.gather(target.write_batch("blobs/00", FILES), target.write_batch("blobs/01", FILES))
    folders = [request.target.split("/")[-2] for request in requests_for_files(faults)]
    assert set(folders[: len(FILES)]) == {"00", "01"}


async def test_refusal_after_a_cancellation_is_not_logged(target, faults, caplog):
    arrived = threading.Event()
    proceed = threading.Event()

    def refuse_later(request):
        arrived.set()
        proceed.wait(PATIENCE)
        refused(403, "AccessDenied")(request)

    faults.arm(refuse_later, header="if-none-match")
    writing = asyncio.create_task(target.write_batch("blobs/7f", FILES))
    await asyncio.to_thread(arrived.wait, PATIENCE)
    writing.cancel()
    await asyncio.wait([writing])
    del writing
    proceed.set()
    await asyncio.wait([target._test])
    target._test = None
    await target.calls.stop()
    gc.collect()
    assert "never retrieved" not in caplog.text


def test_negative_number_of_threads_is_refused():
    with pytest.raises(BackendFailed, match="must not be negative, but is -1"):
        AwsBackupTarget(AwsBackupSettings(bucket=BUCKET, threads=-1), is_cluster=False)
