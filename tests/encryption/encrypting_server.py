"""A server for the tests of encryption, with a client, its commands, and a look at its files."""

import contextlib
import random
import sqlite3
import time
from pathlib import Path

import boto3
import pytest
from bleepstore.keys.key_create import write_key_file
from bleepstore.objects.encryption.root_keys import new_key
from botocore.config import Config
from botocore.exceptions import ClientError
from server_process import FIRST, PATIENCE, environment
from warm_command import run_command
from warm_server import WarmServer

KIB, MIB = 1024, 1024 * 1024
KEY, OTHER_KEY = bytes(range(32)), bytes(range(1, 33))
ARN = "arn:aws:kms:us-east-1:000000000000:key/"
MODES = {
    "plain": {},
    "s3": {"ServerSideEncryption": "AES256"},
    "kms": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "one"},
    "other-kms": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "two"},
    "customer": {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": KEY},
    "other-customer": {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": OTHER_KEY},
}
"""The arguments of a write."""


def to_read(mode, prefix=""):
    """The arguments of a read or a part. With the prefix ``CopySource``, those for the source of a copy."""
    return {prefix + name: value for name, value in MODES[mode].items() if "Customer" in name}


def mode_of(reply):
    """The mode that a reply names, without ``other-`` for SSE-C."""
    if reply.get("SSECustomerAlgorithm"):
        return "customer"
    kms = {f"{ARN}one": "kms", f"{ARN}two": "other-kms"}.get(reply.get("SSEKMSKeyId"))
    return {None: "plain", "AES256": "s3", "aws:kms": kms}[reply.get("ServerSideEncryption")]


def content(size, seed=0):
    return random.Random(f"{size} {seed}").randbytes(size)


def key_file(path: Path) -> Path:
    write_key_file(path, f"{new_key()}\n", replace=False)
    return path


@contextlib.contextmanager
def refused(status, code, message=""):
    with pytest.raises(ClientError) as caught:
        yield caught
    reply = caught.value.response
    assert (reply["ResponseMetadata"]["HTTPStatusCode"], reply["Error"]["Code"]) == (status, code), reply
    assert message in reply["Error"]["Message"]


def wait_for(condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > end:
            raise TimeoutError
        time.sleep(0.02)


class EncryptingServer(WarmServer):
    """Its client comes through a trusted proxy with HTTPS, as far as the server can tell."""

    def __init__(self, directory: Path, workers=1, **sections):
        super().__init__(directory, workers=workers)
        self.settings = {
            "server": {"trusted_proxies": ["127.0.0.1"]},
            "metadata": {"durability": "relaxed"},
            "console": {"enabled": False},
            **sections,
        }

    def _configuration(self):
        encryption = self.settings.get("encryption", {})
        if "kms" not in encryption:
            self.settings = {**self.settings, "encryption": {"kms_keys": ["one", "two"], **encryption}}
        return super()._configuration()

    def start(self):
        super().start()
        self.s3 = self.client()
        return self

    def restart(self, **sections):
        assert self.stop() == 0
        self.settings = {**self.settings, **sections}
        return self.start()

    def session(self):
        return boto3.session.Session()

    def client(self, account=FIRST, *, https=True):
        client = self.session().client(
            "s3",
            endpoint_url=self.url,
            region_name=self.region,
            aws_access_key_id=account.access_key,
            aws_secret_access_key=account.secret_key,
            aws_session_token=getattr(account, "token", None),
            config=Config(retries={"total_max_attempts": 1}, signature_version="s3v4"),
        )
        if https:
            forwarded = {"X-Forwarded-Proto": "https"}
            client.meta.events.register(
                "before-send.s3", lambda request, **_: request.headers.update(forwarded)
            )
        return client

    def read(self, bucket, key, **more):
        return self.s3.get_object(Bucket=bucket, Key=key, **more)["Body"].read()

    def upload(self, bucket, key, parts, mode="plain"):
        """A multipart upload. Returns the reply of CompleteMultipartUpload."""
        at = {"Bucket": bucket, "Key": key}
        at["UploadId"] = self.s3.create_multipart_upload(**at, **MODES[mode])["UploadId"]
        done = [
            {
                "PartNumber": n,
                "ETag": self.s3.upload_part(**at, PartNumber=n, Body=part, **to_read(mode))["ETag"],
            }
            for n, part in enumerate(parts, 1)
        ]
        return self.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": done})

    def run(self, *words, then=(), status=0) -> str:
        """Run ``bleepstore WORDS DIR THEN`` with the configuration of the server. Returns all its output."""
        arguments = [*words, str(self.directory / "data"), *map(str, then), "--config", str(self.configure())]
        return run(*arguments, status=status, environ=self.environ)

    def rows(self, query):
        uri = f"{(self.directory / 'data' / 'metadata.db').as_uri()}?mode=ro"
        with contextlib.closing(sqlite3.connect(uri, uri=True)) as database:
            return database.execute(query).fetchall()

    def files_with(self, *samples: bytes):
        """The files of the data directory that contain any of these bytes."""
        found = []
        for path in (self.directory / "data").rglob("*"):
            with contextlib.suppress(FileNotFoundError):
                data = path.read_bytes() if path.is_file() else b""
                if any(sample in data for sample in samples):
                    found.append(path.name)
        return found

    def log_lines(self, text):
        return [line for line in self.log.read_text().splitlines() if text in line]


def run(*arguments, status=0, environ=None) -> str:
    done = run_command(*arguments, env={**environment(), **(environ or {})})
    assert done.returncode == status, done.stdout + done.stderr
    assert "Traceback" not in done.stderr
    return done.stdout + done.stderr
