"""The tests of ``mock_s3``, ``Server`` and the fixtures that Linux runs, except those that need Unix."""

import os

import pytest

from plugins.testing.tests.mock.server_fixture import mock_server  # noqa: F401 - a fixture
from tests.modes.windows.borrowing import Borrowed

pytest_plugins = ["tests.modes.windows.borrowing"]


@pytest.fixture(scope="module", autouse=True)
def _isolated(tmp_path_factory):
    """Hide the user's keys and proxies, as the conftest.py of the repository does."""
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("AWS_") or name.endswith("_PROXY")]:
            patch.delenv(name)
        patch.setenv("AWS_EC2_METADATA_DISABLED", "true")
        patch.setenv("USERPROFILE", str(tmp_path_factory.mktemp("home")))
        # The tests name the plugin by its module, and pytest refuses to load it twice.
        patch.setenv("PYTEST_ADDOPTS", "-p no:bleepstore -p no:hypothesispytest -p no:anyio")
        yield


@pytest.fixture(autouse=True)
def _empty_directory(tmp_path_factory, monkeypatch):
    monkeypatch.chdir(tmp_path_factory.mktemp("current"))


def of_part(name, *without):
    return Borrowed(f"plugins.testing.tests.{name}", without)


# The omitted tests need os.fork.
mock = of_part("mock.test_mock_s3", "test_forked_child_*")
redirection = of_part("server.test_redirection", "test_child_of_an_earlier_fork_server_*")
methods = of_part("server.test_rehearsal_methods", "test_without_pytest_forks_work_*")

# The omitted tests need SIGTERM, or repeat the others through ASGI.
holds = of_part("rehearsal.test_fault_holds", "test_stop_releases_*")
body_faults = of_part("rehearsal.test_body_faults", "test_stop_aborts_*", "*asgi*")

forks = of_part("server.test_forks")
initial_state = of_part("server.test_initial_state")
port = of_part("server.test_server_port")
regions = of_part("mock.test_mock_regions")
request_details = of_part("server.test_request_details")
unused_plugin = of_part("fixtures.test_unused_plugin")

# These come last, because they kill many servers, which slows Wine down.
# The omitted tests repeat another one in a new run of pytest, which takes long.
hooks = of_part("fixtures.test_rehearsal_hooks", "*xdist*")
projects = of_part("fixtures.test_projects", "test_each_imported_*", "*folder?boto3?", "*folder?nothing?")

server = of_part(
    "server.test_server",
    "test_server_that_cannot_start_*",  # needs the program `false`
    "test_server_and_its_data_go_*",  # needs SIGKILL; test_server_lifetime.py has this case
    "test_server_without_settings_answers_select",  # `pip install .` does not install this plugin
)
