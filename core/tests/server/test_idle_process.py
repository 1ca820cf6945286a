"""The modules and the heaps of a server that has started and has no clients."""

import json
import os
import subprocess
import sys

import pytest

HEAVY = {
    *("aiosqlite", "email.policy", "zipfile", "bleepstore.metadata.lifecycle_rules"),
    *("click", "multiprocessing", "awscrt", "cryptography", "difflib", "http.client", "importlib.metadata"),
    *("jinja2", "prometheus_client", "rich", "starlette", "xml", "yaml"),
    *("boto3", "azure.storage", "google.cloud.storage", "duckdb", "nats"),
    *("bleepstore.objects.gateway", "bleepstore.s3.object.copy", "bleepstore.s3.upload.complete"),
    *("bleepstore.server.supervisor", "logging.handlers", "pickle"),
    *("anycrc", "bleepstore.s3.bucket.configuration", "bleepstore.xml.shapes.object_shapes"),
    "bleepstore.sqlite.feature_reads.past_versions",
}
"""Each adds memory to each process. Import them in the function that needs them."""

SERVE = """
import ctypes, json, os, signal, sys

before = set(sys.modules)  # from the files of site-packages that end with .pth
from bleepstore.cli import main, serve

def report(*announcement):
    print(json.dumps(sorted(sys.modules.keys() - before)))
    getattr(ctypes.CDLL(None), "malloc_stats", list)()
    os.kill(os.getpid(), signal.SIGTERM)

serve.print_result = report
sys.exit(main.main(["serve", "data", "--port", "0", "--console-address", "127.0.0.1:0"]))
"""


@pytest.fixture(scope="module")
def started(tmp_path_factory: pytest.TempPathFactory) -> subprocess.CompletedProcess[str]:
    """The output of a server that stops as soon as it is ready."""
    settings = ("BLEEPSTORE_", "MINIO_", "MALLOC_", "GLIBC_")
    environment = {name: text for name, text in os.environ.items() if not name.startswith(settings)}
    folder = tmp_path_factory.mktemp("idle")
    command = [sys.executable, "-c", SERVE]
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    return done


def test_idle_server_imports_no_heavy_module(started):
    imported = set(json.loads(started.stdout))
    assert "bleepstore.s3.entry" in imported
    assert imported & HEAVY == set()


def test_idle_server_imports_only_the_hooks_of_minio_compat(started):
    imported = {
        name for name in json.loads(started.stdout) if name.startswith(("bleepstore_minio", "msgpack"))
    }
    assert imported == {"bleepstore_minio_compat", "bleepstore_minio_compat.plugin"}


def test_threads_of_the_server_use_no_second_heap(started):
    assert "Arena 1:" not in started.stderr  # only glibc prints its heaps


def test_all_of_uvicorn_works_after_its_server_was_imported_alone():
    program = (
        "import sys, bleepstore.http.connections.uvicorn_server as ours, uvicorn\n"
        "assert 'click' not in sys.modules\n"
        "from uvicorn import Server, main, run\n"
        "assert callable(run) and callable(main) and issubclass(ours.UvicornServer, Server)\n"
        "assert uvicorn.__version__ and not hasattr(uvicorn, 'missing')\n"
        "uvicorn.Config(None)\n"  # it configures the logs with logging.config
        "assert sys.modules['logging'].getLogger('uvicorn').handlers\n"
    )
    subprocess.run([sys.executable, "-c", program], check=True, timeout=60)
