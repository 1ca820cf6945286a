"""The scripts of the image, with stand-ins for the programs that they call."""

import re
import shlex
import subprocess

import pytest

from tests.features.from_minio.image_process import ROOT, Container

pytestmark = pytest.mark.system
PRINT_ARGUMENTS = '#!/bin/sh\nprintf "%s\\n" "$@"\n'
IS_READY = "#!/bin/sh\nexit 0\n"
FAIL_ONCE = '#!/bin/sh\n[ -e "$TMPDIR/called" ] && exit 0\n: > "$TMPDIR/called"\necho starting\nexit 1\n'


def install(container: Container, name: str, script: str) -> None:
    (container.root / "usr/bin" / name).write_text(script)
    (container.root / "usr/bin" / name).chmod(0o755)


@pytest.fixture
def container(tmp_path):
    container = Container(tmp_path)
    install(container, "bleepstore", PRINT_ARGUMENTS)
    install(container, "curl", '#!/bin/sh\nprintf "%s\\n" "$@" >> "$TMPDIR/curl"\n')
    return container


def requested(container: Container) -> list[str]:
    return [word for word in (container.root / "tmp/curl").read_text().splitlines() if "://" in word]


@pytest.mark.parametrize(
    ("command", "arguments"),
    [
        ("server /srv --address :80", "/srv --address :80"),
        ("minio server /srv", "/srv"),
        ("/usr/bin/minio server /srv", "/srv"),
        ("/usr/bin/docker-entrypoint.sh server /srv", "/srv"),
        ("--quiet --certs-dir /tls server /srv", "--quiet --certs-dir /tls /srv"),
        ("server server", "server"),
        ("server '/a b/*' ''", "'/a b/*' ''"),
    ],
)
def test_command_line_of_minio_runs_bleepstore_server(container, command, arguments):
    words = container.run(*shlex.split(command)).stdout.splitlines()
    assert words == ["server", *shlex.split(arguments)]


@pytest.mark.parametrize(
    ("command", "output"),
    [
        ("bleepstore serve server --host ::", "serve server --host ::"),
        ("bleepstore", ""),
        ("echo server", "server"),
        ("minio --help", "server --help"),
    ],
)
def test_other_commands_run_unchanged(container, command, output):
    done = container.run(*command.split())
    assert done.returncode == 0
    assert done.stdout.split() == output.split()


@pytest.mark.parametrize("command", ["serve /srv", "export /srv '/a b/*'", "help serve", "misspelled"])
def test_word_that_is_no_program_is_a_command_of_bleepstore(container, command):
    words = shlex.split(command)
    assert container.run(*words).stdout.splitlines() == words


def test_missing_script_is_not_a_command_of_bleepstore(container):
    assert container.run("/srv/start.sh").returncode == 127


@pytest.mark.parametrize("command", ["--version", "minio -v"])
def test_version_has_the_form_of_minio_and_names_bleepstore(container, command):
    """The pattern and the year are those of ``pyarrow/tests/util.py``."""
    install(container, "bleepstore", "#!/bin/sh\necho bleepstore 1.2\n")
    done = container.run(*command.split())
    (year,) = re.findall(r"minio version RELEASE\.(\d+)-.*", done.stdout)
    assert done.returncode == 0
    assert int(year) >= 2021
    assert done.stdout.endswith("(this is BleepStore, not MinIO: bleepstore 1.2)\n")


@pytest.mark.parametrize("buckets", ["", "uploads"])
def test_variables_of_bitnami_get_a_warning(container, buckets):
    done = container.execute("docker-entrypoint.sh", "bleepstore", "serve", MINIO_DEFAULT_BUCKETS=buckets)
    assert done.returncode == 0
    assert done.stdout == "serve\n"
    assert ("#bitnamis-image" in done.stderr) == bool(buckets)


@pytest.mark.parametrize(
    ("mount", "environment", "arguments"),
    [
        ("/data", {}, "/data"),
        ("/bitnami/minio/data", {}, "/bitnami/minio/data"),
        ("/bitnami", {"MINIO_SCHEME": "https"}, "/bitnami/minio/data --certs-dir /certs"),
        ("/bitnami/minio/data", {"MINIO_DATA_DIR": "/srv"}, "/srv"),
    ],
)
def test_minio_image_without_command_serves_the_volume_of_bitnami(tmp_path, mount, environment, arguments):
    container = Container(tmp_path, environment, target="minio")
    install(container, "bleepstore", PRINT_ARGUMENTS)
    container.mount(mount)
    words = container.run().stdout.replace(str(container.root), "").split()
    assert words == ["server", "--bitnami", *arguments.split()]


def test_exit_code_of_other_command_is_kept(container):
    assert container.run("sh", "-c", "exit 7").returncode == 7


@pytest.mark.parametrize("command", ["gateway s3", "minio gateway nas server", "minio", "--quiet"])
def test_minio_without_server_is_refused(container, command):
    done = container.run(*command.split())
    assert done.returncode == 2
    assert done.stdout == ""
    assert "docs/from-minio/compose.md" in done.stderr


def test_mc_ready_waits_until_the_server_is_ready(container):
    install(container, "bleepstore", FAIL_ONCE)
    done = container.execute("mc", "ready", "local")
    assert done.returncode == 0
    assert done.stdout == "The cluster 'local' is not ready: starting\nThe cluster 'local' is ready\n"


@pytest.mark.parametrize("name", ["my-s3", "local"])
@pytest.mark.parametrize("folder", ["", "tmp/mc", "/dev/null/mc"])
def test_mc_ready_uses_alias(container, name, folder):
    install(container, "bleepstore-healthcheck", IS_READY)
    container.environ["MC_CONFIG_DIR"] = folder
    alias = (name, "https://s3.test:1/", "team", "a-secret")
    assert container.execute("mc", "alias", "set", "--api=s3v4", *alias).returncode == 0
    assert container.execute("mc", "ready", "--insecure", f"{name}/").returncode == 0
    assert requested(container) == ["https://s3.test:1/minio/health/ready"]


def test_mc_ready_uses_mc_host_without_its_keys(container):
    install(container, "bleepstore-healthcheck", IS_READY)
    done = container.execute("mc", "ready", "local", MC_HOST_local="http://team:a@b/c@s3.test:1")
    assert done.returncode == 0
    assert requested(container) == ["http://s3.test:1/minio/health/ready"]


def test_scripts_are_posix_shell():
    for script in (ROOT / "packaging/image").iterdir():
        assert script.read_bytes().startswith(b"#!/bin/sh\n")
        subprocess.run(["sh", "-n", script], check=True)
