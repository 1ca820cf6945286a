"""The example of ``docs/from-minio/compose.md`` with the changes of the page, and the real ``mc``."""

import re
import shlex
import subprocess
from pathlib import Path
from typing import Any

import httpx
import pytest
import yaml

from tests.features.from_minio.image_process import Container, stop
from tests.features.from_minio.mc_program import Mc
from tests.support.accounts import FIRST
from tests.support.code_blocks import changed, files, section_of
from tests.support.emulators import aws
from tests.support.emulators.faulty_http import Faults, listening
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system
PAGE = "from-minio/compose.md"
SHOP = "https://shop.example"
SHOP_KEYS = ("shop", "the-secret-of-shop")


def services(*sections: str) -> Any:
    return yaml.safe_load(changed(files(PAGE, "An example")["compose.yaml"], PAGE, *sections))["services"]


SERVER = services("Change the image")["minio"]
COMMAND = shlex.split(SERVER["command"])
ROOT_KEYS = (SERVER["environment"]["MINIO_ROOT_USER"], SERVER["environment"]["MINIO_ROOT_PASSWORD"])


def run_setup_job(url: str, folder: Path, keys: tuple[str, str] = ROOT_KEYS) -> None:
    shell, option, script = shlex.split(services()["buckets"]["entrypoint"])
    script = script.replace(" ".join(["http://minio:9000", *ROOT_KEYS]), " ".join([url, *keys]))
    assert url in script
    environ = Mc(folder, url, *keys).environ
    done = subprocess.run([shell, option, script], env=environ, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def start_services(container: Container, folder: Path) -> None:
    kind, *health_check = SERVER["healthcheck"]["test"]
    assert kind == "CMD"
    assert container.execute(*health_check).returncode == 0
    run_setup_job(container.url, folder / "job")


def assert_shop_works(container: Container) -> None:
    shop = container.client(*SHOP_KEYS)
    assert shop.get_object(Bucket="images", Key="cat.jpg")["Body"].read() == b"cat"
    assert httpx.get(f"{container.url}/images/cat.jpg").content == b"cat"
    for origin, allowed in ((SHOP, SHOP), ("https://other.example", None)):
        headers = {"Origin": origin, "Access-Control-Request-Method": "PUT"}
        preflight = httpx.options(f"{container.url}/uploads/dog.jpg", headers=headers)
        assert preflight.headers.get("Access-Control-Allow-Origin") == allowed
    url = shop.generate_presigned_url("put_object", {"Bucket": "uploads", "Key": "dog.jpg"})
    upload = httpx.put(url, content=b"dog", headers={"Origin": SHOP})
    assert upload.status_code == 200
    assert upload.headers["Access-Control-Allow-Origin"] == SHOP
    assert httpx.get(f"{container.url}/uploads/dog.jpg").status_code == 403


def test_only_the_image_of_the_server_changes():
    before = services()
    assert services("Change the image") == {
        **before,
        "minio": {**before["minio"], "image": "bleepstore:minio"},
    }


@pytest.mark.full
def test_file_works_on_an_empty_volume_and_after_a_restart(tmp_path):
    container = Container(tmp_path, SERVER["environment"], target="minio")
    with container.serving(COMMAND) as process:
        start_services(container, tmp_path)
        run_setup_job(container.url, tmp_path / "again")
        container.client(*SHOP_KEYS).put_object(Bucket="images", Key="cat.jpg", Body=b"cat")
        assert_shop_works(container)
        assert stop(process) == 0
    with container.serving(COMMAND):
        assert_shop_works(container)
        start_services(container, tmp_path)
        assert "shop" in container.execute("bleepstore", "user", "list").stdout


@pytest.mark.full
def test_volume_of_minio_is_refused_and_then_imported(tmp_path):
    (tmp_path / "old").mkdir()
    with aws.minio(tmp_path / "old") as minio:
        run_setup_job(minio.url, tmp_path / "old job", (FIRST.access_key, FIRST.secret_key))
        (tmp_path / "cat.jpg").write_text("cat")
        Mc(tmp_path / "upload", minio.url, *SHOP_KEYS)("cp", str(tmp_path / "cat.jpg"), "s3/images")
    container = Container(tmp_path, SERVER["environment"], target="minio")
    (tmp_path / "old/data").rename(container.root / "minio")
    refused = container.run("server", "/minio")
    assert refused.returncode != 0
    assert "bleepstore import" in refused.stderr

    volumes = services("Change the image", "Keep the data")["minio"]["volumes"]
    assert volumes == ["bleepstore:/data", "minio:/minio:ro"]
    pattern = r"^docker compose run --rm --entrypoint (\S+) minio (.+)$"
    ((program, arguments),) = re.findall(pattern, section_of(PAGE, "Keep the data"), re.MULTILINE)
    done = container.execute(program, *arguments.split())
    assert done.returncode == 0, done.stdout + done.stderr
    with container.serving(COMMAND):
        start_services(container, tmp_path)
        assert_shop_works(container)


@pytest.mark.full
def test_variables_in_refusal_of_config_set_add_the_webhook(tmp_path):
    container = Container(tmp_path / "refusing", SERVER["environment"], target="minio")
    with container.serving(COMMAND):
        mc = Mc(tmp_path / "mc", container.url, *ROOT_KEYS)
        done = mc.attempt("admin", "config", "set", "s3", "notify_webhook:jobs", "enable=off")
    assert done.returncode == 1
    with listening(Faults(lambda _: (200, {}, b""))) as webhook:
        named = dict(re.findall(r"(MINIO_\w+)_NAME=(\w+)", done.stderr))
        variables = {f"{name}_jobs": value.replace("URL", webhook.endpoint) for name, value in named.items()}
        container = Container(tmp_path / "sending", SERVER["environment"] | variables, target="minio")
        with container.serving(COMMAND):
            mc = Mc(tmp_path / "mc", container.url, *ROOT_KEYS)
            mc("mb", "s3/images")
            mc("event", "add", "s3/images", "arn:minio:sqs::jobs:webhook", "--event", "put")
            container.client(*ROOT_KEYS).put_object(Bucket="images", Key="cat.jpg", Body=b"cat")
            wait_for(lambda: any(b"cat.jpg" in request.body for request in list(webhook.seen)))
