import socket
import subprocess
import sys
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path

import pytest
from bleepstore.testing import Server
from network import attempts


@pytest.fixture(scope="session", autouse=True)
def namespace():
    assert attempts() == 0
    assert [name for _, name in socket.if_nameindex() if name.startswith(("eth", "en", "wl"))] == []
    with suppress(OSError):
        socket.create_connection(("192.0.2.1", 80), timeout=1)
    assert attempts() > 0, "this system does not count attempts"


@pytest.fixture(autouse=True)
def no_other_address(namespace):
    before = attempts()
    yield
    assert attempts() == before, "the test has tried to reach another machine"


@pytest.fixture(scope="session")
def httpfs():
    """The file of DuckDB's extension."""
    package = Path(find_spec("duckdb_extension_httpfs").origin).parent
    (file,) = package.rglob("httpfs.duckdb_extension")
    return file


@pytest.fixture(scope="session", autouse=True)
def installed_httpfs(httpfs):
    """Install it in the home directory, as DuckDB does on its first use of S3."""
    subprocess.run([sys.executable, "-c", f"import duckdb; duckdb.sql(\"INSTALL '{httpfs}'\")"], check=True)


@pytest.fixture(scope="session")
def second_server():
    with Server({"server": {"lenient": True}}) as server:
        yield server


@pytest.fixture
def production(second_server):
    """A server that stands in for AWS. It has the bucket ``lake``."""
    second_server.reset()
    second_server.create_bucket("lake")
    return second_server
