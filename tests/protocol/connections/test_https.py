"""HTTPS: over it SDKs send bodies unsigned and in chunks, with the checksum behind them.

Wire traps 1, 3: ``STREAMING-UNSIGNED-PAYLOAD-TRAILER`` as an SDK makes it.
"""

import io
import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
from bleepstore.cli.main import main
from boto3.s3.transfer import TransferConfig
from botocore.client import Config

from tests.support.accounts import FIRST, SECOND
from tests.support.certificates import Authority
from tests.support.server import ServerProcess

MIB = 1024 * 1024


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    return Authority.issue(tmp_path_factory.mktemp("certificate"))


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory, authority: Authority) -> Iterator[ServerProcess]:
    tls = {"certificate": str(authority.certificate), "key": str(authority.key)}
    server = ServerProcess(Path(tmp_path_factory.mktemp("https")), settings={"server": {"tls": tls}})
    try:
        yield server.start()
        assert server.stop() == 0
    finally:
        server.kill()


@pytest.fixture(scope="module")
def s3(server: ServerProcess, authority: Authority) -> Any:
    client = boto3.session.Session().client(
        "s3",
        endpoint_url=server.url,
        verify=str(authority.ca),
        region_name=server.region,
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
        config=Config(retries={"total_max_attempts": 1}, s3={"addressing_style": "path"}),
    )
    client.create_bucket(Bucket="tls")
    return client


@pytest.mark.parametrize("algorithm", ["CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"])
@pytest.mark.parametrize("size", [0, 1, 100_000, 3 * MIB + 1])
def test_a_body_with_its_checksum_behind_it_is_stored(s3: Any, algorithm: str, size: int) -> None:
    body = os.urandom(size)
    seen = []

    def look(request: Any, **_: Any) -> None:
        seen.append(request.headers["x-amz-content-sha256"])

    s3.meta.events.register("before-send.s3.PutObject", look)
    reply = s3.put_object(Bucket="tls", Key="k", Body=io.BytesIO(body), ChecksumAlgorithm=algorithm)
    s3.meta.events.unregister("before-send.s3.PutObject", look)
    assert seen in (["STREAMING-UNSIGNED-PAYLOAD-TRAILER"], [b"STREAMING-UNSIGNED-PAYLOAD-TRAILER"])
    got = s3.get_object(Bucket="tls", Key="k", ChecksumMode="ENABLED")
    assert got["Body"].read() == body
    assert got[f"Checksum{algorithm}"] == reply[f"Checksum{algorithm}"]
    assert "ContentEncoding" not in got


@pytest.mark.full
def test_a_transfer_manager_uploads_parts_with_checksums_behind_them(s3: Any) -> None:
    body = os.urandom(17 * MIB)
    config = TransferConfig(multipart_threshold=5 * MIB, multipart_chunksize=5 * MIB)
    s3.upload_fileobj(io.BytesIO(body), "tls", "parts", Config=config)
    assert s3.get_object(Bucket="tls", Key="parts")["Body"].read() == body


def test_a_presigned_url_is_of_https(s3: Any) -> None:
    url = s3.generate_presigned_url("get_object", {"Bucket": "tls", "Key": "parts"})
    assert url.startswith("https://127.0.0.1:")


@pytest.mark.full
def test_command_trusts_the_certificate_of_its_configuration(
    server: ServerProcess, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    settings = json.loads((server.directory / "bleepstore.yaml").read_text())
    settings["server"]["port"] = server.port
    config = tmp_path / "bleepstore.yaml"
    config.write_text(json.dumps(settings))
    assert main(["user", "list", "--config", str(config)]) == 0
    assert SECOND.access_key in capsys.readouterr().out
    other = server.url.replace("127.0.0.1", "localhost")
    assert main(["user", "list", "--config", str(config), "--endpoint", other]) == 2
    assert "CERTIFICATE_VERIFY_FAILED" in capsys.readouterr().err
