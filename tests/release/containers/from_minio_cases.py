"""The compose files of ``docs/from-minio/compose.md``, with the changes and commands of that page."""

import httpx
import pytest

from tests.release.containers.project import Container, Project, commands
from tests.support.code_blocks import changed, files

pytestmark = pytest.mark.system
PAGE = "from-minio/compose.md"
SHOP = "https://shop.example"
SHOP_KEYS = ("shop", "the-secret-of-shop")
WITH_MINIO = changed(files(PAGE, "An example")["compose.yaml"], PAGE, "Replace the mc image")
WITH_JOB = changed(WITH_MINIO, PAGE, "Change the image")
WITHOUT_JOB = files(PAGE, "Remove the setup job")["compose.yaml"]


def start_shop(project: Project) -> Container:
    """Start the services, check that the shop works, and return the server."""
    project.up()
    assert project.service("shop").exit_code() == 0
    server = project.service("minio")
    assert httpx.get(f"{server.url()}/images/cat.jpg").content == b"cat"
    headers = {"Origin": SHOP, "Access-Control-Request-Method": "PUT"}
    preflight = httpx.options(f"{server.url()}/uploads/cat.jpg", headers=headers)
    assert preflight.headers["Access-Control-Allow-Origin"] == SHOP
    return server


@pytest.mark.parametrize("text", [WITH_JOB, WITHOUT_JOB], ids=["with job", "without job"])
def test_shop_works_and_its_data_outlives_the_containers(project: Project, text: str) -> None:
    project.write(text)
    server = start_shop(project)
    server.execute("curl", "-f", "http://localhost:9000/minio/health/live")
    server.execute("bleepstore", "user", "add", "alice", "--rights", "read-only:images")
    server.client().put_object(Bucket="uploads", Key="dog.jpg", Body=b"dog")
    project.shell("docker compose stop --timeout 60")
    assert server.exit_code() == 0

    project.shell("docker compose down")
    server = start_shop(project)
    assert server.client(SHOP_KEYS).get_object(Bucket="uploads", Key="dog.jpg")["Body"].read() == b"dog"
    assert "alice" in server.execute("bleepstore", "user", "list")


def test_import_keeps_the_data_of_the_real_minio(project: Project) -> None:
    project.write(WITH_MINIO)
    minio = start_shop(project)
    minio.client().put_object(Bucket="uploads", Key="dog.jpg", Body=b"dog")

    project.write(changed(WITH_JOB, PAGE, "Keep the data"))
    *steps, last_step = commands(PAGE, "Keep the data", "docker compose")
    for step in steps:
        project.shell(step)
    # The setup job must not run yet, because it would create the user again.
    project.shell(f"{last_step} --detach minio")
    shop = project.healthy("minio").client(SHOP_KEYS)
    assert shop.get_object(Bucket="uploads", Key="dog.jpg")["Body"].read() == b"dog"
    start_shop(project)
