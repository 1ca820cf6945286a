"""``docs/from-minio/compose.md``: the file without a setup job, ``bleepstore server`` and the variables.

``tests/features/from_minio/test_image_compose.py`` has the other sections. `make test-containers` runs
the page as it is.
"""

import re
from collections.abc import Iterator
from typing import Any

import boto3
import httpx
import pytest
import yaml
from bleepstore.config.loader import MINIO_VARIABLES
from botocore.config import Config

from tests.features.from_minio.image_process import Container, instruction, stop
from tests.support.code_blocks import files, section_of

pytestmark = pytest.mark.system
PAGE = "from-minio/compose.md"
SHOP = "https://shop.example"


def compose(section: str) -> Any:
    return yaml.safe_load(files(PAGE, section)["compose.yaml"])


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of the service, which is healthy."""
    service = compose("Remove the setup job")["services"]["minio"]
    assert service["volumes"] == ["bleepstore:/data"]
    assert service["image"] == "bleepstore:minio"
    container = Container(tmp_path_factory.mktemp("compose"), service["environment"], target="minio")
    with container.serving() as process:
        assert container.execute(*instruction("HEALTHCHECK")).returncode == 0
        yield container.url
        assert stop(process) == 0


@pytest.fixture(scope="module")
def s3(endpoint: str) -> Any:
    """The application's client, with the key pair that it had."""
    before = compose("An example")["services"]["minio"]["environment"]
    return boto3.client(
        "s3",
        endpoint_url=endpoint,
        region_name="us-east-1",
        aws_access_key_id=before["MINIO_ROOT_USER"],
        aws_secret_access_key=before["MINIO_ROOT_PASSWORD"],
        config=Config(signature_version="s3v4"),
    )


def test_only_the_init_job_is_gone_from_the_services():
    before = compose("An example")["services"]
    after = compose("Remove the setup job")["services"]
    assert before.keys() - after.keys() == {"buckets"}
    assert {**before["shop"], "depends_on": after["shop"]["depends_on"]} == after["shop"]


@pytest.mark.full
def test_user_of_the_removed_job_keeps_its_keys(endpoint):
    job = compose("An example")["services"]["buckets"]["entrypoint"]
    access_key, secret_key = re.findall(r"mc admin user add s3 (\S+) (\S+)", job)[0]
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key}
    shop = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", **keys)
    shop.put_object(Bucket="images", Key="of-shop", Body=b"1")
    assert shop.get_object(Bucket="images", Key="of-shop")["Body"].read() == b"1"


@pytest.mark.full
def test_everybody_reads_the_public_bucket_that_no_job_made(s3, endpoint):
    s3.put_object(Bucket="images", Key="cat.jpg", Body=b"cat")
    assert httpx.get(f"{endpoint}/images/cat.jpg").content == b"cat"
    assert httpx.get(f"{endpoint}/images").status_code == 403
    assert httpx.get(f"{endpoint}/uploads/cat.jpg").status_code == 403


@pytest.mark.full
@pytest.mark.parametrize(("origin", "allowed"), [(SHOP, True), ("https://evil.example", False)])
def test_browser_may_upload_from_the_pages_of_the_shop(s3, endpoint, origin, allowed):
    asked = {"Origin": origin, "Access-Control-Request-Method": "PUT"}
    asked["Access-Control-Request-Headers"] = "content-type"
    answer = httpx.options(f"{endpoint}/uploads/cat.jpg", headers=asked)
    assert answer.is_success == allowed
    assert answer.headers.get("Access-Control-Allow-Origin") == (origin if allowed else None)


@pytest.mark.full
def test_browser_uploads_by_presigned_url_and_form(s3):
    put = s3.generate_presigned_url("put_object", {"Bucket": "uploads", "Key": "by-url"})
    reply = httpx.put(put, content=b"1", headers={"Origin": SHOP})
    assert reply.status_code == 200
    assert reply.headers["Access-Control-Allow-Origin"] == SHOP
    form = s3.generate_presigned_post("uploads", "by-form")
    reply = httpx.post(
        form["url"], data=form["fields"], files={"file": ("cat.jpg", b"2")}, headers={"Origin": SHOP}
    )
    assert reply.status_code == 204
    assert reply.headers["Access-Control-Allow-Origin"] == SHOP
    assert [item["Key"] for item in s3.list_objects_v2(Bucket="uploads")["Contents"]] == ["by-form", "by-url"]


@pytest.mark.full
def test_server_starts_without_a_container(tmp_path):
    (command,) = re.findall(r"^```sh\n(.+)$", section_of(PAGE, "Without a container"), re.MULTILINE)
    container = Container(tmp_path)
    with container.serving(entrypoint=["env", *command.split()]) as process:
        assert container.client(*re.findall(r"=(\S+)", command)).list_buckets()["Buckets"] == []
        assert stop(process) == 0


def test_table_has_each_variable_of_serve_with_its_setting():
    rows = re.findall(r"^\| (`MINIO_[^|]+)\|([^|]+)\|[^|\n]+\|$", section_of(PAGE, "Variables"), re.MULTILINE)
    settings = {name: cell for names, cell in rows for name in re.findall(r"\w+", names)}
    assert settings.keys() == MINIO_VARIABLES.keys()
    assert [name for name, at in MINIO_VARIABLES.items() if f"`{'.'.join(at)}`" not in settings[name]] == []
