"""Names that MinIO refuses: writes fail, and interrupted writes can be resolved."""

import pytest
from bleepstore.storage import Target, Unsupported
from bleepstore_backend_aws.backend import AwsBackend

from tests.support.emulators.native_writes import staged

pytestmark = [pytest.mark.anyio, pytest.mark.system, pytest.mark.full]


@pytest.fixture
def upstream_name() -> str:
    return "minio"


@pytest.mark.parametrize("key", ["a//b", "/leading", "s" * 300])
async def test_refused_name_holds_nothing(storage: AwsBackend, key: str) -> None:
    assert await storage.stat(storage.name_of("bucket", key)) is None
    write = await staged(storage, b"body", Target(bucket="bucket", key=key))
    with pytest.raises(Unsupported, match="XMinioInvalidObjectName"):
        await write.publish(expect="")
    await write.discard()
    await storage.delete(storage.name_of("bucket", key), token=None)
