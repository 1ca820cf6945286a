"""The provider ``aws`` with the KMS of moto, alone and in a server with the local disk."""

import json
import os
import secrets
from contextlib import closing, contextmanager

import boto3
import pytest
from bleepstore.kms import KeyUnavailable, UnknownKey
from bleepstore.secret import Secret
from bleepstore.settings import Duration
from bleepstore.testing.key_providers import KeyProviderKit
from bleepstore_backend_aws.key_provider import AwsKeyProvider
from bleepstore_backend_aws.settings import AwsKmsSettings

from tests.support.emulators.brokers import moto
from tests.support.emulators.faulty_http import faulty, silent
from tests.support.encryption import KEY, KIB, content, refused
from tests.support.status_client import wait_for_problem, wait_until_resolved

pytestmark = [pytest.mark.system, pytest.mark.anyio]

ACCESS_KEY = "access-key-of-kms"
SECRET_KEY = "secret-key-of-kms"
ISOLATED = {
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
    "AWS_EC2_METADATA_DISABLED": "true",
}
"""The SDK sees no settings of this machine."""


@pytest.fixture
def anyio_backend():
    return "asyncio"


@pytest.fixture(scope="module", autouse=True)
def environment():
    with pytest.MonkeyPatch.context() as patch:
        for name, value in ISOLATED.items():
            patch.setenv(name, value)
        yield


@pytest.fixture(scope="module")
def kms(tmp_path_factory, environment):
    """A client of the administrator."""
    with moto(tmp_path_factory.mktemp("moto")) as process:
        keys = {"aws_access_key_id": ACCESS_KEY, "aws_secret_access_key": SECRET_KEY}
        url = f"http://127.0.0.1:{process.port}"
        with closing(boto3.Session(**keys).client("kms", "eu-west-1", endpoint_url=url)) as client:
            yield client


@pytest.fixture
def service(kms):
    """A proxy in front of moto."""
    with faulty(kms.meta.endpoint_url) as service:
        yield service


def section_of(service):
    keys = {"access_key": ACCESS_KEY, "secret_key": SECRET_KEY}
    return {"region": "eu-west-1", "endpoint_url": service.endpoint, "timeout": "120s", **keys}


def provider_of(service, timeout=120_000):
    typed = {"secret_key": Secret(SECRET_KEY), "timeout": Duration(timeout)}
    return AwsKeyProvider(AwsKmsSettings(**section_of(service) | typed))


@pytest.fixture
async def provider(service):
    provider = provider_of(service)
    yield provider
    await provider.close()


def create_key(kms, **options):
    """Returns id, alias and ARN."""
    key = kms.create_key(**options)["KeyMetadata"]
    alias = f"alias/{secrets.token_hex(4)}"
    kms.create_alias(AliasName=alias, TargetKeyId=key["KeyId"])
    return key["KeyId"], alias, key["Arn"]


@contextmanager
def answering(service, code):
    """The message quotes a secret, as that of a wrong signature quotes the session token."""
    body = json.dumps({"__type": code, "message": f"the request had\n{SECRET_KEY}"}).encode()
    service.arm(lambda request: request.answer(400, {}, body), times=1000)
    yield
    service.disarm()


class TestAwsKms(KeyProviderKit):
    secrets = (SECRET_KEY,)

    @pytest.fixture
    def keys(self, kms):
        return create_key(kms)[1], create_key(kms)[0]

    @pytest.fixture
    def make_provider(self, service):
        return lambda: provider_of(service)

    @pytest.fixture
    def outage(self, service):
        return lambda: answering(service, "InvalidSignatureException")


async def test_disabled_and_asymmetric_keys_are_unknown(kms, provider):
    disabled, _, _ = create_key(kms)
    kms.disable_key(KeyId=disabled)
    with pytest.raises(UnknownKey, match="its state is Disabled"):
        await provider.describe(disabled)
    with pytest.raises(UnknownKey, match="symmetric"):
        await provider.describe(create_key(kms, KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY")[0])


async def test_alias_of_managed_key_sends_no_request(service, provider):
    for key in ("alias/aws/s3", "arn:aws:kms:eu-west-1:123456789012:alias/aws/ebs"):
        with pytest.raises(UnknownKey, match="customer managed key"):
            await provider.describe(key)
    assert service.seen == []


async def test_denied_key_is_unknown_only_in_describe(kms, service, provider):
    _, _, arn = create_key(kms)
    with answering(service, "AccessDeniedException"):
        with pytest.raises(UnknownKey, match="may not use it"):
            await provider.describe(arn)
        with pytest.raises(KeyUnavailable, match=f"returned AccessDeniedException to Encrypt with {arn}"):
            await provider.wrap(arn, KEY, {})


async def test_call_without_answer_ends_at_timeout(service):
    service.arm(silent, times=2)
    provider = provider_of(service, timeout=50)
    with pytest.raises(KeyUnavailable, match="timed out"):
        await provider.describe("alias/key")
    provider._threads.shutdown()  # the call must end before the proxy does
    await provider.close()


@pytest.mark.full
def test_server_with_local_disk_uses_keys_and_recovers_from_outage(start, kms, service):
    (key_id, alias, arn) = create_key(kms)
    (_, root_alias, root_arn) = create_key(kms)
    server = start()
    body = content(100 * KIB)
    server.environ = ISOLATED
    server.restart(encryption={"kms": "aws", "root_kms_key": root_alias, "aws": section_of(service)})

    def sse(key):
        return {"Bucket": "vault", "ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key}

    server.s3.put_object(Bucket="vault", Key="s3", Body=body)
    assert server.s3.put_object(Key="id", Body=body, **sse(key_id))["SSEKMSKeyId"] == arn
    assert server.s3.copy_object(Key="alias", CopySource="vault/s3", **sse(alias))["SSEKMSKeyId"] == arn
    at = {"Bucket": "vault", "Key": "arn"}
    at["UploadId"] = server.s3.create_multipart_upload(Key="arn", **sse(arn))["UploadId"]
    part = {"PartNumber": 1, "ETag": server.s3.upload_part(**at, PartNumber=1, Body=body)["ETag"]}
    assert server.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": [part]})["SSEKMSKeyId"] == arn
    with refused(400, "KMS.NotFoundException"):
        server.s3.put_object(Key="unknown", **sse("alias/missing"))
    assert set(server.rows("SELECT provider, provider_key FROM keys")) == {("aws", arn), ("aws", root_arn)}

    with answering(service, "UnrecognizedClientException"):
        server.restart()
        for name in ("s3", "id"):
            with refused(500, "InternalError"):
                server.read("vault", name)
        assert "UnrecognizedClientException" in wait_for_problem(server, "key-provider")["text"]
    assert (
        len(server.log_lines("or written: encryption.aws: AWS KMS returned UnrecognizedClientException")) == 1
    )
    wait_until_resolved(server)
    for name in ("s3", "id", "alias", "arn"):
        assert server.read("vault", name) == body
    assert server.files_with(body[:32]) == []
    assert server.log_lines(SECRET_KEY) == []
