"""``--for-tests`` refuses the stores of release 0.3, and that release refuses a store for tests."""

import pytest
from bleepstore.metadata.rehearsal_commands import REHEARSAL_LEVEL

from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess

PLAIN = {"console": {"enabled": False}}
FOR_TESTS = {**PLAIN, "server": {"for_tests": True}}


@pytest.fixture(scope="module")
def code(tmp_path_factory):
    return environment_of("d012972", tmp_path_factory.mktemp("code"))


@pytest.fixture
def server(tmp_path):
    server = ServerProcess(tmp_path / "server")
    try:
        yield server
    finally:
        server.kill()


def start_and_stop(server, code, settings):
    server.code = code
    server.settings = settings
    assert server.start().stop() == 0


def test_release_0_3_refuses_a_store_for_tests(server, code):
    start_and_stop(server, {}, FOR_TESTS)
    with pytest.raises(RuntimeError, match=f"needs feature level {REHEARSAL_LEVEL}"):
        start_and_stop(server, code, PLAIN)


def test_store_of_release_0_3_is_refused_and_still_opens_there(server, code):
    start_and_stop(server, code, PLAIN)
    with pytest.raises(RuntimeError, match="not created for tests"):
        start_and_stop(server, {}, FOR_TESTS)
    start_and_stop(server, code, PLAIN)
