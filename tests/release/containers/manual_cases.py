"""The containers of the pages about installation, gateways and CI."""

import re
from collections import Counter

import httpx
import pytest

from tests.release.containers.docker_command import docker
from tests.release.containers.project import Project, commands
from tests.support.code_blocks import DOCS, files, section_of
from tests.support.repository import ROOT

pytestmark = pytest.mark.system
INSTALLATION = ("start/installation.md", "Docker")
GATEWAY = ("operate/gateways.md", "Gateway to MinIO")
CI = ("testing/ci.md", "Docker Compose")


def test_each_compose_file_and_docker_run_has_a_test() -> None:
    """If this fails, add a test for the new text, and count it here."""
    paths = [ROOT / "README.md", *DOCS.rglob("*.md"), *ROOT.glob("examples/*/compose.yaml")]
    counts: Counter[str] = Counter()
    for path in paths:
        counts[path.name] += len(re.findall(r"(?m)^(services:|docker run )", path.read_text()))
    tested = {
        "installation.md": 2,
        "folders.md": 2,
        "compose.md": 2,
        "gateways.md": 1,
        "ci.md": 1,
        "compose.yaml": 1,
    }
    assert counts == Counter(tested)


def test_docker_run_serves_the_console_and_keeps_objects(project: Project) -> None:
    (command,) = commands(*INSTALLATION, "docker run")
    server = project.start(command)
    assert "BleepStore" in httpx.get(server.url(9001), follow_redirects=True).text
    server.client().create_bucket(Bucket="photos")
    server.client().put_object(Bucket="photos", Key="cat.jpg", Body=b"cat")
    docker("stop", "-t", "60", server.id)
    assert server.exit_code() == 0

    s3 = project.start(command).client()
    assert s3.get_object(Bucket="photos", Key="cat.jpg")["Body"].read() == b"cat"


def test_compose_file_keeps_objects_and_both_keys(project: Project) -> None:
    project.write(files(*INSTALLATION)["compose.yaml"])
    project.up()
    server = project.healthy("s3")
    server.client().put_object(Bucket="images", Key="cat.jpg", Body=b"cat")
    server.execute("bleepstore", "user", "add", "alice", "--rights", "read-only:images")
    create_key, print_key = commands(*INSTALLATION, "docker compose")
    project.shell(create_key)
    backup_key = project.shell(print_key)

    project.shell("docker compose down")
    project.up()
    server = project.healthy("s3")
    assert httpx.get(f"{server.url()}/images/cat.jpg").content == b"cat"
    assert server.execute("cat", "/keys/backup.key") == backup_key
    assert server.execute("cat", "/keys/users.key")


def test_gateway_imports_and_stores_objects_in_minio(project: Project) -> None:
    project.write(files(*GATEWAY)["compose.yaml"], saved_in=ROOT)
    project.up()
    s3 = project.healthy("s3").client()
    minio = project.service("minio")
    minio.execute("mc", "alias", "set", "own", "http://127.0.0.1:9000", "upstream", "a-secret-of-minio")
    minio.execute("sh", "-ec", "mc mb own/old-photos; printf cat > cat.jpg; mc cp cat.jpg own/old-photos")

    (command,) = commands(*GATEWAY, "docker compose")
    project.shell(command)
    assert s3.get_object(Bucket="photos", Key="cat.jpg")["Body"].read() == b"cat"
    assert "cat.jpg" in minio.execute("mc", "ls", "--recursive", "own/bleepstore")


def test_ci_job_waits_for_the_server(project: Project) -> None:
    project.write(files(*CI)["compose.yaml"].replace("REPOSITORY#COMMIT", str(ROOT)))
    run_tests, clean_up = re.findall(r"`(docker compose [^`]+)`", section_of(*CI))
    project.shell(run_tests)
    project.service("s3").execute("bleepstore", "admin", "requests", "--errors")
    project.shell(clean_up)
