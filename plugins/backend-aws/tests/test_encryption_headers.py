"""Headers and errors of encryption that the emulators do not have."""

from collections.abc import AsyncIterator, Callable, Iterator

import pytest
from bleepstore.storage import (
    AccessRefused,
    EncryptionRefused,
    StorageFault,
    Target,
    Unavailable,
    UpstreamEncryption,
)
from bleepstore.testing.storage import STORE
from bleepstore_backend_aws.backend import AwsBackend
from bleepstore_backend_aws.faults import faults as translated
from botocore.exceptions import ClientError

from tests.support.emulators.aws import Endpoint
from tests.support.emulators.faulty_http import Faults, Request, faulty
from tests.support.emulators.native_writes import staged

HEADER = "x-amz-server-side-encryption"
TWICE = UpstreamEncryption(algorithm="aws:kms:dsse", kms_key="key", context="e30=", bucket_key=True)
TARGET = Target(bucket="bucket", key="key", encryption=TWICE)
DENIED = "User: arn:aws:iam::123456789012:user/gateway is not authorized to perform: "


@pytest.fixture
def faults(endpoint: Endpoint) -> Iterator[Faults]:
    with faulty(endpoint.url) as faults:
        yield faults


@pytest.fixture
async def storage(
    make: Callable[..., AwsBackend], quick_start: None, faults: Faults
) -> AsyncIterator[AwsBackend]:
    storage = make(endpoint_url=faults.endpoint)
    await storage.start(STORE, fresh=True)
    yield storage
    await storage.stop()


@pytest.mark.anyio
async def test_put_sends_and_reports_all_parameters(storage: AwsBackend, faults: Faults) -> None:
    def echo(request: Request) -> None:
        named = {name: value for name, value in request.headers.items() if name.startswith(HEADER)}
        request.answer(200, {"etag": '"1"', **named})

    faults.arm(echo, times=2, method="PUT")  # the test object, and the object
    write = await staged(storage, b"data", TARGET)
    await write.publish(expect="")
    await write.settle()
    assert write.reported_encryption == TWICE


@pytest.mark.anyio
async def test_service_that_ignores_encryption_gets_no_data(storage: AwsBackend, faults: Faults) -> None:
    faults.arm(lambda request: request.answer(200, {"etag": '"1"'}), method="PUT")
    with pytest.raises(EncryptionRefused, match="ignores") as caught:
        await staged(storage, b"data", TARGET)
    assert caught.value.status == 501
    assert [request for request in faults.seen if request.body == b"data"] == []


@pytest.mark.parametrize(
    ("status", "code", "message", "expected"),
    [
        (400, "KMS.DisabledException", "The key is disabled.", EncryptionRefused),
        (403, "AccessDenied", f"{DENIED}kms:GenerateDataKey", EncryptionRefused),
        (403, "AccessDenied", f"{DENIED}s3:PutObject on resource: kms/encryption", AccessRefused),
        (400, "KMS.ThrottlingException", "Rate exceeded.", Unavailable),
        (500, "KMS.KMSInternalException", "Try again.", Unavailable),
    ],
)
def test_error_of_key_service_keeps_its_code_and_hides_the_identity(
    status: int, code: str, message: str, expected: type[StorageFault]
) -> None:
    answer = {"Error": {"Code": code, "Message": message}, "ResponseMetadata": {"HTTPStatusCode": status}}
    with pytest.raises(expected) as caught, translated("bucket/key"):
        raise ClientError(answer, "PutObject")
    if isinstance(fault := caught.value, EncryptionRefused):
        assert fault.status == status
        assert fault.code == code
        assert fault.__notes__ == [message]
        assert "user/gateway" not in str(fault)


def test_refusal_of_the_service_is_quoted_as_its_answer() -> None:
    message = "This server has no root key. Set encryption.root_key_file."
    error = {"Code": "NotImplemented", "Message": message}
    with pytest.raises(EncryptionRefused) as caught, translated("bucket/key"):
        raise ClientError({"Error": error, "ResponseMetadata": {"HTTPStatusCode": 501}}, "PutObject")
    assert str(caught.value).startswith("The storage service behind this server")
    assert f'"{message}"' in str(caught.value)
