import secrets

import pytest

from tests.support.emulators.vault import running_vault
from tests.support.encryption import encrypting_server


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """One server without a root key for all tests of a module."""
    server = encrypting_server(tmp_path_factory.mktemp("encryption"))
    try:
        yield server.start()
        server.check_rows()
    finally:
        server.kill()


@pytest.fixture
def s3(server):
    return server.s3


@pytest.fixture
def bucket(s3):
    name = f"bucket-{secrets.token_hex(4)}"
    s3.create_bucket(Bucket=name)
    return name


@pytest.fixture
def start(tmp_path):
    """``start(SECTION=...)``: a server of this test, with the bucket ``vault``."""
    servers = []

    def start(**sections):
        servers.append(server := encrypting_server(tmp_path / f"server-{len(servers)}", **sections))
        server.start().s3.create_bucket(Bucket="vault")
        return server

    yield start
    for server in servers:
        server.kill()


@pytest.fixture(scope="session")
def vault(tmp_path_factory):
    """HashiCorp Vault, for tests that are marked ``system``."""
    with running_vault(tmp_path_factory.mktemp("vault")) as vault:
        yield vault
