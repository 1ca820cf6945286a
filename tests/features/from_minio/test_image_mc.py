"""The ``mc`` of the image. With BleepStore it must do what the real ``mc`` does with the real MinIO."""

import json
import re
import shlex
import shutil
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import product
from typing import Any

import httpx
import pytest
from botocore.exceptions import ClientError

from tests.features.from_minio.image_process import Container
from tests.features.from_minio.mc_program import Mc
from tests.support.accounts import FIRST
from tests.support.certificates import Authority
from tests.support.emulators import aws
from tests.support.query_calls import connect

pytestmark = [pytest.mark.system, pytest.mark.full]
KEYS = (FIRST.access_key, FIRST.secret_key)
ROOT_USER = {"MINIO_ROOT_USER": FIRST.access_key, "MINIO_ROOT_PASSWORD": FIRST.secret_key}
TIME = re.compile(r"\d{4}-\d\d-\d\d[ T][\d:.]+")


@dataclass
class Side:
    """A server and its ``mc``, whose alias ``s3`` has the keys of the root user."""

    url: str
    attempt: Callable[..., subprocess.CompletedProcess[str]]
    s3: Any

    def outcome(self, command: str) -> tuple[int, str, list[str]]:
        """The exit code, the output without times, and the errors without the server's own words."""
        done = self.attempt(*shlex.split(command.replace("URL", self.url)))
        errors = re.findall(r"<ERROR> (.+?\.)(?: |$)", done.stderr, re.MULTILINE)
        return done.returncode, TIME.sub("TIME", done.stdout), errors

    def grants(self, bucket: str) -> set[tuple[str, ...]]:
        try:
            statements = json.loads(self.s3.get_bucket_policy(Bucket=bucket)["Policy"])["Statement"]
        except ClientError as error:
            if error.response["Error"]["Code"] != "NoSuchBucketPolicy":
                raise
            return set()
        return {
            (each["Effect"], json.dumps(each["Principal"]), *grant)
            for each in statements
            for grant in product(
                each["Action"],
                each["Resource"],
                each["Condition"]["StringEquals"]["s3:prefix"] if "Condition" in each else [""],
            )
        }


@pytest.fixture(scope="module")
def container(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Container]:
    container = Container(tmp_path_factory.mktemp("image"), ROOT_USER, target="minio")
    with container.serving():
        assert container.execute("mc", "alias", "set", "s3", container.url, *KEYS).returncode == 0
        yield container


@pytest.fixture(scope="module")
def sides(container: Container, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Side, Side]]:
    """MinIO and BleepStore."""
    folder = tmp_path_factory.mktemp("minio")
    with aws.minio(folder) as minio:
        container.client(*KEYS).create_bucket(Bucket="first-answer")  # as the fixture does with MinIO
        yield (
            Side(minio.url, Mc(folder / "mc", minio.url).attempt, connect(minio.url, "s3", FIRST)),
            Side(container.url, lambda *words: container.execute("mc", *words), container.client(*KEYS)),
        )


def assert_alike(sides: tuple[Side, Side], *commands: str) -> None:
    theirs, ours = sides
    for command in commands:
        assert ours.outcome(command) == theirs.outcome(command), command


def test_alias_set_checks_keys_as_the_real_mc(sides):
    assert_alike(
        sides,
        f"alias set wrong URL {FIRST.access_key} a-wrong-secret",
        f"alias set wrong URL {FIRST.access_key} a-wrong-secret --api S3v4",
        "ls wrong",
        "ready wrong",
        "alias set keyless URL",
        "ls keyless",
        "mb -p keyless/denied",
        "ready keyless --cluster-read",
        "alias set path URL/bucket",
    )


def test_mb_creates_buckets_as_the_real_mc(sides):
    assert_alike(
        sides,
        "mb s3/plain",
        "mb s3/plain s3/second/ s3/A s3/third",
        "mb -p s3/plain",
        "mb --json s3/fourth",
        "mb --ignore-existing --with-versioning s3/second s3/versioned",
        "mb s3/locked --with-lock --region=eu-west-1",
        "mb -p -l s3/third",
        "mb s3/plain/folder/below s3/parent/folder/",
        "ls -r s3/plain s3/parent",
        "mb -p directory",
        "ls directory",
    )
    for side in sides:
        names = ("plain", "second", "third", "versioned", "locked")
        versioned = [name for name in names if side.s3.get_bucket_versioning(Bucket=name).get("Status")]
        assert versioned == ["second", "versioned", "locked"]
        lock = side.s3.get_object_lock_configuration(Bucket="locked")["ObjectLockConfiguration"]
        assert lock == {"ObjectLockEnabled": "Enabled"}
    assert sides[1].s3.get_bucket_location(Bucket="locked")["LocationConstraint"] == "eu-west-1"


def test_ls_prints_the_lines_of_the_real_mc(sides):
    sizes = {"a b+ü": 1023, "b": 1536, "c": 10239, "d": 1048575, "dir/a": 0, "dir/sub/b": 1, "dir2/a": 2}
    for side in sides:
        side.s3.create_bucket(Bucket="listed")
        for key, size in sizes.items():
            side.s3.put_object(Bucket="listed", Key=key, Body=bytes(size))
    paths = (
        "",
        "/listed",
        "/listed/di",
        "/listed/dir",
        "/listed/dir/",
        "/listed/b",
        "/listed/x/",
        "/missing",
    )
    assert_alike(sides, *(f"ls {option} s3{path}" for path in paths for option in ("", "--recursive")))
    assert_alike(sides, "ls s3 '|' grep listed", "ls missing/folder")
    theirs, ours = ([*map(json.loads, side.outcome("ls --json s3/listed")[1].splitlines())] for side in sides)
    assert ours == [{name: line[name] for name in line.keys() - {"url", "versionOrdinal"}} for line in theirs]


def test_ls_reads_all_pages(container):
    s3 = container.client(*KEYS)
    s3.create_bucket(Bucket="many")
    try:
        for number in range(1001):
            s3.put_object(Bucket="many", Key=str(number))
        assert len(container.execute("mc", "ls", "s3/many").stdout.splitlines()) == 1001
        done = container.execute("sh", "-c", "mc ls s3/many | true")
        assert done.returncode == 0
        assert done.stderr == ""
    finally:
        for number in range(1001):
            s3.delete_object(Bucket="many", Key=str(number))
        s3.delete_bucket(Bucket="many")


@pytest.mark.parametrize(
    "steps",
    [
        "download: upload:/ public: download: none:",
        "download:/a upload:/a public:/a/ private:/a none:/a/",
        "download:/a download:/b none:/a none: download:",
        "download: none:/a upload:/a download:/a none:",
        "upload:/a download:/b/* none:/a",
    ],
)
def test_anonymous_set_writes_the_policy_of_the_real_mc(sides, steps):
    theirs, ours = sides
    bucket = re.sub(r"\W+", "-", steps)[:50] + "x"
    assert_alike(sides, f"mb s3/{bucket}")
    for step in steps.split():
        assert_alike(sides, "anonymous set {} s3/{bucket}{}".format(*step.split(":"), bucket=bucket))
        assert ours.grants(bucket) == theirs.grants(bucket), step


def test_anonymous_set_fails_as_the_real_mc(sides):
    assert_alike(
        sides,
        "anonymous set download s3/missing",
        "anonymous set download s3",
        "anonymous set all s3/missing",
    )


@pytest.mark.ci
def test_anonymous_set_opens_only_the_prefix(sides, container):
    assert_alike(sides, "mb s3/site")
    for key in ("open/a", "closed/a"):
        container.client(*KEYS).put_object(Bucket="site", Key=key)
    assert container.execute("mc", "policy", "set", "download", "s3/site").returncode == 1
    assert container.execute("mc", "anonymous", "set", "download", "s3/site/open/").returncode == 0
    statuses = [httpx.get(f"{container.url}/site/{key}").status_code for key in ("open/a", "closed/a", "")]
    assert statuses == [200, 403, 403]
    container.client(*KEYS).delete_objects(
        Bucket="site", Delete={"Objects": [{"Key": "open/a"}, {"Key": "closed/a"}]}
    )


def test_local_can_publish_in_place_of_bitnami(sides, container):
    assert_alike(sides, "mb s3/bitnami")
    assert container.execute("mc", "anonymous", "set", "download", "local/bitnami").returncode == 0
    assert httpx.get(f"{container.url}/bitnami").status_code == 200


def test_local_has_the_keys_of_the_server_but_publishes_nothing(tmp_path):
    """The server has a region and HTTPS, which ``mc`` must find itself."""
    container = Container(tmp_path, {**ROOT_USER, "MINIO_SITE_REGION": "eu-north-1"}, target="minio")
    authority = Authority.issue(tmp_path)
    certificates = container.mount("/root/.minio/certs")
    shutil.copy(authority.certificate, certificates / "public.crt")
    shutil.copy(authority.key, certificates / "private.key")
    assert "No `minio server`" in container.execute("mc", "ls", "local").stderr
    with container.serving(["server", "/data"]):
        assert container.execute("mc", "mb", "local/images").returncode == 0
        assert container.execute("mc", "ls", "local").stdout.endswith(" images/\n")
        done = container.execute("mc", "anonymous", "set", "public", "local/images")
        assert done.returncode == 1
        assert "mc alias set" in done.stderr

        alias = ("mc", "alias", "set", "local", container.url, *KEYS)
        assert "certificate" in container.execute(*alias).stderr
        assert container.execute(*alias, "--insecure").returncode == 0
        container.path("/root/.mc/certs/CAs").mkdir(parents=True)
        shutil.copy(authority.ca, container.path("/root/.mc/certs/CAs"))
        assert container.execute("mc", "anonymous", "set", "public", "local/images").returncode == 0


@pytest.mark.parametrize(("user", "folder"), [("0", "root/.mc"), ("4321", "dev/shm")])
def test_only_the_user_can_read_the_keys_of_an_alias(container, tmp_path, user, folder):
    other = Container(tmp_path, target="minio", user=user)
    other.root.chmod(0o555)
    done = other.execute("mc", "--json", "alias", "set", "mine", container.url, *KEYS)
    assert done.returncode == 0, done.stderr
    assert FIRST.secret_key not in done.stdout, done.stderr
    assert other.execute("mc", "ls", "mine").returncode == 0
    (file,) = other.path(folder).iterdir()
    assert file.stat().st_mode & 0o777 == 0o600


def test_variable_has_priority_over_the_alias(container):
    def listed(secret_key: str) -> int:
        host = container.url.replace("://", f"://{FIRST.access_key}:{secret_key}@")
        return container.execute("mc", "ls", "s3", MC_HOST_s3=host).returncode

    assert listed(FIRST.secret_key) == 0
    assert listed("a-wrong-secret") == 1


def test_ready_imports_no_client_and_no_server(container):
    done = container.execute("mc", "ready", "s3", PYTHONPROFILEIMPORTTIME="1")
    assert done.returncode == 0
    assert "bleepstore.terminal" in done.stderr
    assert not re.findall(r" (asyncio|ssl|bleepstore\.(?:client|serving))$", done.stderr, re.MULTILINE)
