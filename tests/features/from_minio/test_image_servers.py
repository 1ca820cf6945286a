"""Servers that the image's entry point starts, and their health checks."""

import re
import shlex
import shutil

import httpx
import pytest

from tests.features.from_minio.image_process import Container, instruction, stop
from tests.support.certificates import Authority
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]
KEY = "minioadmin"
KEYS = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": KEY}
OLD_KEYS = {"MINIO_ACCESS_KEY": KEY, "MINIO_SECRET_KEY": KEY}
CONSOLE = {"MINIO_CONSOLE_ADDRESS": ":9001"}
TESTCONTAINERS = {
    "python": ("server /data --address :9000", OLD_KEYS, ["/minio/health/live"]),
    "java, node": ("server --console-address :9001 /data", KEYS, ["/minio/health/live"]),
    "go, dotnet": ("server /data", KEYS, ["/minio/health/live", "/minio/health/ready"]),
}
"""Command, variables and awaited paths, from the MinIO modules in https://github.com/testcontainers.

The modules for Java and Rust send keys only if the test sets them.
"""


def assert_healthy(container: Container) -> None:
    for command in (instruction("HEALTHCHECK"), ["mc", "ready", "local"], ["/usr/bin/mc", "ready", "local"]):
        done = container.execute(*command)
        assert done.returncode == 0, done.stdout + done.stderr


def assert_stores_objects(container: Container) -> None:
    s3 = container.client(KEY, KEY)
    s3.create_bucket(Bucket="test")
    s3.put_object(Bucket="test", Key="file", Body=b"content")
    assert s3.get_object(Bucket="test", Key="file")["Body"].read() == b"content"


@pytest.mark.parametrize("module", TESTCONTAINERS)
def test_testcontainers_module_gets_a_server(tmp_path, module):
    command, environment, paths = TESTCONTAINERS[module]
    container = Container(tmp_path, environment, target="minio")
    with container.serving(command.split()) as process:
        assert {httpx.get(container.url + path).status_code for path in paths} == {200}
        assert_stores_objects(container)
        assert_healthy(container)
        assert stop(process) == 0


def test_testcontainers_module_for_rust_sees_its_log_line(tmp_path):
    """Older versions of the module read standard output, newer ones standard error."""
    container = Container(tmp_path, {**KEYS, **CONSOLE})
    with container.serving(["server", "/data"]) as process:
        container.wait_for_output(process, "API:", container.stdout)
        container.wait_for_output(process, "API:", container.stderr)
        assert_stores_objects(container)


@pytest.mark.ci
def test_server_without_keys_names_the_variables(tmp_path):
    done = Container(tmp_path).run("server", "/data")
    assert done.returncode != 0
    assert re.search("MINIO_ROOT_USER.*MINIO_ROOT_PASSWORD", done.stderr)


def test_health_checks_follow_the_server(tmp_path):
    """Tools that create a container again copy the variables of MinIO's image, which name missing files."""
    container = Container(tmp_path, {**KEYS, "MINIO_KMS_SECRET_KEY_FILE": "kms_master_key"})
    with container.serving(["--quiet", "server", "/data"]) as process:
        assert_healthy(container)
        url = container.url.replace("127.0.0.1", "localhost")
        alias = f"mc alias set s3 {url} {KEY} {KEY}"
        for script in (f"curl -f {url}/minio/health/live", f"{alias} && mc ready s3"):
            assert container.execute("sh", "-c", script).returncode == 0
        assert stop(process) == 0
    port = container.url.rpartition(":")[2]
    del container.environ["MINIO_KMS_SECRET_KEY_FILE"]
    assert container.execute(*instruction("HEALTHCHECK"), BLEEPSTORE_SERVER_PORT=port).returncode == 1
    assert container.execute(*alias.split()).returncode == 1


def test_health_checks_work_with_tls(tmp_path):
    container = Container(tmp_path, KEYS)
    authority = Authority.issue(tmp_path)
    (container.root / "certs").mkdir()
    shutil.copy(authority.certificate, container.root / "certs/public.crt")
    shutil.copy(authority.key, container.root / "certs/private.key")
    with container.serving(["minio", "--certs-dir", "/certs", "server", "/data"]):
        assert container.url.startswith("https://")
        assert_healthy(container)


def test_shell_entry_point_creates_bucket_and_writes_only_to_the_volume(tmp_path):
    container = Container(tmp_path, KEYS)
    before = set(container.root.rglob("*"))
    with container.serving(entrypoint=shlex.split('sh -c "mkdir -p /data/uploads && minio server /data"')):
        container.client(KEY, KEY).put_object(Bucket="uploads", Key="file", Body=b"content")
        assert_healthy(container)
        written = {
            path.relative_to(container.root).parts[0] for path in {*container.root.rglob("*")} - before
        }
    assert written == {"data", "dev"}


def bucket_names(container: Container) -> list[str]:
    return [bucket["Name"] for bucket in container.client(KEY, KEY).list_buckets()["Buckets"]]


def test_file_for_bitnami_gets_its_volume_and_buckets(tmp_path):
    buckets = {"MINIO_DEFAULT_BUCKETS": "closed,images:download;inbox:upload open:public"}
    container = Container(tmp_path, {**KEYS, **buckets}, target="minio")
    volume = container.mount("/bitnami/minio/data")
    with container.serving(), httpx.Client(base_url=container.url) as anonymous:
        allowed = {
            name: [anonymous.put(f"/{name}/file").is_success, anonymous.get(f"/{name}").is_success]
            for name in bucket_names(container)
        }
        assert anonymous.get("/open/file").is_success
    assert allowed == {
        "closed": [False, False],
        "images": [False, True],
        "inbox": [True, False],
        "open": [True, True],
    }
    assert (volume / "metadata.db").exists()
    assert list(container.path("/data").iterdir()) == []


def test_restart_does_not_publish_a_default_bucket_again(tmp_path):
    container = Container(tmp_path, {**KEYS, "MINIO_DEFAULT_BUCKETS": "images:download"}, target="minio")
    with container.serving() as process:
        container.client(KEY, KEY).delete_bucket_policy(Bucket="images")
        assert stop(process) == 0
    with container.serving():
        assert httpx.get(f"{container.url}/images").status_code == 403


@pytest.mark.parametrize("workers", ["1", "2"])
def test_late_folder_becomes_a_bucket_only_once(tmp_path, workers):
    container = Container(tmp_path, {**KEYS, "BLEEPSTORE_SERVER_WORKERS": workers}, target="minio")
    with container.serving(["server", "/data"]) as process:
        container.execute("mkdir", "/data/deleted")
        wait_for(lambda: "deleted" in container.execute("cat", "/data/.seen-folders").stdout)
        container.client(KEY, KEY).delete_bucket(Bucket="deleted")
        assert stop(process) == 0
    with container.serving(
        entrypoint=["sh", "-c", "mkdir -p /data/deleted /data/before; minio server /data"]
    ):
        assert bucket_names(container) == ["before"]
        container.execute("mkdir", "/data/after")
        wait_for(lambda: bucket_names(container) == ["after", "before"])
        container.client(KEY, KEY).put_object(Bucket="after", Key="file", Body=b"content")


@pytest.mark.ci
@pytest.mark.parametrize(("command", "warns"), [("serve", True), ("serve /data", False)])
def test_default_directory_outside_of_the_volume_gets_a_warning(tmp_path, command, warns):
    container = Container(tmp_path, KEYS, target="minio")
    with container.serving(command.split()):
        assert ("is not in a volume" in container.stderr.read_text()) == warns


@pytest.mark.ci
def test_unwritable_default_directory_points_to_the_volume(tmp_path):
    container = Container(tmp_path, KEYS)
    container.root.chmod(0o555)
    done = container.run("serve")
    assert done.returncode != 0
    assert "use `serve /data`" in done.stderr
