"""The import of a volume gives a new store MinIO's rules. In other stores, it names the setting."""

from __future__ import annotations

import json
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.features.from_minio.test_plain_volume import write
from tests.features.from_minio.volume_traffic import Clients
from tests.support.emulators import aws
from tests.support.server import ServerProcess
from tests.support.stored_versions import Command

NOTICE = "For MinIO's rules, set server.dialect: minio"
NARROWER = "the deny in statement 2 of s3:GetObject does not cover s3:GetObjectVersion"
DIALECT = "SELECT count(*) FROM notes WHERE name = 'dialect'"
POLICY = {
    "Version": "2012-10-17",
    "Statement": [
        {
            "Effect": effect,
            "Principal": "*",
            "Action": "s3:GetObject",
            "Resource": f"arn:aws:s3:::site/{keys}",
        }
        for effect, keys in (("Allow", "*"), ("Deny", "private/*"))
    ],
}


@pytest.fixture
def volume(tmp_path) -> Path:
    write(tmp_path / "volume/.minio.sys/format.json", b'{"format":"fs"}')
    write(tmp_path / "volume/.minio.sys/buckets/site/policy.json", json.dumps(POLICY).encode())
    for key in ("public", "private/file"):
        write(tmp_path / "volume/site" / key, b"data")
    return tmp_path / "volume"


@pytest.fixture
def server(tmp_path):
    server = ServerProcess(tmp_path / "server")
    yield server
    server.kill()


def run_import(server: ServerProcess, *arguments: object, status: int = 0) -> str:
    prelude = f"import os; os.environ.update({aws.KEYS!r})"
    return Command(server, "import", then=arguments, prelude=prelude).finish(status)


def test_new_store_gets_the_dialect(server, volume):
    for options in (["--dry-run"], []):
        output = run_import(server, volume, *options)
        assert "new store follows" in output
        assert NOTICE not in output
    assert server.rows(DIALECT) == [(1,)]


def anonymous_statuses(server: ServerProcess) -> list[int]:
    statuses = []
    for key in ("public", "private/file", "private/file?versionId=null"):
        with closing(HTTPConnection("127.0.0.1", server.port)) as connection:
            connection.request("GET", f"/site/{key}")
            statuses.append(connection.getresponse().status)
    return statuses


def test_running_store_keeps_its_rules_and_gets_extended_denies(server, volume):
    output = run_import(server.start(), volume, status=1)
    assert NOTICE in output
    assert NARROWER in output
    assert server.rows(DIALECT) == [(0,)]
    assert anonymous_statuses(server) == [200, 403, 403]


@pytest.mark.full
def test_setting_keeps_aws_rules_in_a_new_store(server, volume):
    server.settings = {"server": {"dialect": "aws"}}
    assert NOTICE in run_import(server, volume, status=1)
    assert server.rows(DIALECT) == [(0,)]


@pytest.mark.full
@pytest.mark.system
def test_import_from_running_minio_names_the_setting(server, tmp_path):
    with aws.minio(tmp_path / "minio") as minio, closing(Clients(urlsplit(minio.url).port)) as s3:
        s3.ask("PUT", "/site")
        s3.ask("PUT", "/site?policy", json.dumps({**POLICY, "Id": "site"}).encode())
        arguments = ("s3://site", "--endpoint", minio.url, "--settings")
        output = run_import(server, *arguments, status=1)
        assert NOTICE in output
        assert NARROWER in output
        assert "set site: policy" in output
        server.settings = {"server": {"dialect": "minio"}}
        assert NOTICE not in run_import(server, *arguments, "--overwrite")
    assert server.rows(DIALECT) == [(1,)]
