"""Records the archives in `volumes/`: directories that the real MinIO wrote, and its answers about them.

    micromamba create -p DIR -c conda-forge minio-server=2023.08.23.10.07.06
    python record_volumes.py MC volumes/2023-08-23.tar.xz DIR/bin/minio

With several servers, the first writes the volume and the later ones change it, as after an upgrade. An
archive has the directories `volume`, `replica` (its target for replication and tiering) and `drive-of-four`,
and `answers.json`.
"""

import base64
import hashlib
import json
import socket
import subprocess
import sys
import tarfile
import tempfile
import time
from contextlib import contextmanager, suppress
from pathlib import Path

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from tests.support.waiting import wait_for

from . import volume_contents

KEY = "minioadmin"
ENVIRONMENT = {
    "MINIO_ROOT_USER": KEY,
    "MINIO_ROOT_PASSWORD": KEY,
    "MINIO_BROWSER": "off",
    "MINIO_UPDATE": "off",
    "MINIO_KMS_SECRET_KEY": "key:" + base64.b64encode(b"k" * 32).decode(),
    "MINIO_COMPRESSION_ENABLE": "on",
    "MINIO_COMPRESSION_EXTENSIONS": ".squeezed",
    "MINIO_COMPRESSION_MIME_TYPES": "application/squeezed",
    "CI": "true",  # allows drives on the root disk
}


def wait_for_server(condition):
    """A request that fails counts as a false condition."""

    def is_met():
        with suppress(BotoCoreError, ClientError):
            return condition()
        return False

    wait_for(is_met)


def add_md5(request, **_):
    """The older releases need this header for locks and settings."""
    if isinstance(request.data, bytes) and request.data:
        del request.headers["Content-MD5"]
        request.headers["Content-MD5"] = base64.b64encode(hashlib.md5(request.data).digest()).decode()


@contextmanager
def running(program, work, *arguments, authority=None, variables=ENVIRONMENT):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = f"127.0.0.1:{listener.getsockname()[1]}"
    command = [program, "server", "--address", address, *arguments]
    s3 = boto3.client(
        "s3",
        "us-east-1",
        endpoint_url=f"{'https' if authority else 'http'}://{address}",
        aws_access_key_id=KEY,
        aws_secret_access_key=KEY,
        verify=authority,
        config=Config(
            signature_version="s3v4",
            request_checksum_calculation="when_required",
            retries={"max_attempts": 0},
        ),
    )
    s3.meta.events.register("before-sign.s3", add_md5)
    environment = {**variables, "HOME": str(work)}
    with subprocess.Popen(command, cwd=work, env=environment, stdout=subprocess.DEVNULL) as process:
        try:
            wait_for_server(s3.list_buckets)
            yield s3
        finally:
            process.kill()


def write_with_remote(s3, program, mc_program, work):
    """Replication and tiering, and then deletions that cannot reach the other server."""

    def mc(*arguments):
        host = s3.meta.endpoint_url.replace("//", f"//{KEY}:{KEY}@")
        environment = {"HOME": str(work), "PATH": "/usr/bin", "MC_HOST_minio": host}
        subprocess.run([mc_program, *arguments], env=environment, check=True, stdout=subprocess.DEVNULL)

    mc("quota", "set", "minio/settings", "--size", "1GiB")
    (work / "file").write_bytes(b"from mc")
    mc("cp", work / "file", "minio/plain/from-mc")
    with running(program, work, "replica") as remote:
        for client, bucket in ((s3, "replicated"), (s3, "tiered"), (remote, "replicated"), (remote, "cold")):
            client.create_bucket(Bucket=bucket)
            volume_contents.set_versioning(client, bucket, "Enabled")
        url = remote.meta.endpoint_url
        target = url.replace("//", f"//{KEY}:{KEY}@") + "/replicated"
        mc("replicate", "add", "minio/replicated", "--remote-bucket", target)
        keys = ("--access-key", KEY, "--secret-key", KEY)
        mc("ilm", "tier", "add", "minio", "minio", "COLD", "--endpoint", url, "--bucket", "cold", *keys)
        mc("ilm", "rule", "add", "minio/tiered", "--transition-days", "0", "--transition-tier", "COLD")
        doomed = volume_contents.write_for_remote(s3, wait_for_server)
        mc("replicate", "resync", "start", "minio/replicated", "--remote-bucket", replication_target(s3))
        time.sleep(2)  # the resync leaves its mark only in xl.meta
    for bucket, key, version in doomed:
        s3.delete_object(Bucket=bucket, Key=key, VersionId=version)
    s3.delete_object(Bucket="replicated", Key="pending-marker")


def replication_target(s3):
    rules = s3.get_bucket_replication(Bucket="replicated")["ReplicationConfiguration"]["Rules"]
    return rules[0]["Destination"]["Bucket"]


def write_with_tls(program, work):
    certificate = work / "certs/public.crt"
    certificate.parent.mkdir()
    request = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=minio -addext subjectAltName=IP:127.0.0.1"
    files = ("-keyout", work / "certs/private.key", "-out", certificate)
    subprocess.run([*request.split(), *files], check=True, capture_output=True)
    with running(program, work, "--certs-dir", "certs", "volume", authority=str(certificate)) as s3:
        volume_contents.write_with_tls(s3)


def version_answers(s3, bucket, listed):
    address = {"Bucket": bucket, "Key": listed["Key"], "VersionId": listed["VersionId"]}
    answer = {"id": listed["VersionId"], "time": listed["LastModified"].isoformat()}
    if "ETag" not in listed:
        return answer
    reply = s3.get_object(**address)
    checksums = {}
    tags = []
    with suppress(ClientError):  # one release answers 500 for some objects that it can download
        tags = s3.get_object_tagging(**address)["TagSet"]
        checksums = s3.head_object(**address, ChecksumMode="ENABLED")["ResponseMetadata"]["HTTPHeaders"]
    return answer | {
        "sha256": hashlib.sha256(reply["Body"].read()).hexdigest(),
        "headers": checksums | reply["ResponseMetadata"]["HTTPHeaders"],
        "tags": {tag["Key"]: tag["Value"] for tag in tags},
    }


def answers(s3, buckets):
    """The versions of each bucket and key, in the order of their times."""
    result = {}
    for bucket in buckets:
        listing = s3.list_object_versions(Bucket=bucket)
        versions = [*listing.get("Versions", []), *listing.get("DeleteMarkers", [])]
        for listed in sorted(versions, key=lambda version: version["LastModified"]):
            result.setdefault(bucket, {}).setdefault(listed["Key"], []).append(
                version_answers(s3, bucket, listed)
            )
    return result


def archived(member):
    """Leaves out the owner, and the files of `.minio.sys` that the reader does not open."""
    _, _, system_path = member.name.partition(".minio.sys/")
    if (
        system_path.split("/")[0] not in ("", "format.json", "buckets", "multipart")
        or ".usage" in system_path
    ):
        return None
    return member.replace(uid=0, gid=0, uname="", gname="", deep=False)


def record(mc_program, archive, programs, work):
    first = programs[0]
    (work / "volume/from-mkdir").mkdir(parents=True)
    with running(first, work, "volume") as s3:
        volume_contents.write(s3)
        write_with_remote(s3, first, mc_program, work)
    write_with_tls(first, work)
    with running(first, work, "--no-compat", "volume") as s3:
        s3.put_object(Bucket="unreadable", Key="no-compat", Body=b"no-compat")
    for program in programs[1:]:
        with running(program, work, "volume") as s3:
            volume_contents.change(s3)
    with running(programs[-1], work, "volume") as s3:
        recorded = answers(s3, ("plain", "versioned", "locked", "replicated", "from-mkdir"))
    (work / "answers.json").write_text(json.dumps(recorded, indent=1))
    with running(first, work, "drive{1...4}") as s3:
        wait_for_server(lambda: s3.create_bucket(Bucket="plain"))
        s3.put_object(Bucket="plain", Key="small", Body=b"small")
    (work / "drive1").rename(work / "drive-of-four")
    with tarfile.open(archive, "w:xz") as tar:
        for name in ("volume", "replica", "drive-of-four", "answers.json"):
            tar.add(work / name, name, filter=archived)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        mc_path, archive_path, *servers = (Path(argument).absolute() for argument in sys.argv[1:])
        record(mc_path, archive_path, servers, Path(directory))
