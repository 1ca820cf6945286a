"""The server and its short suites with the lowest versions that the distributions allow.

The backends of the clouds are tested with theirs in ``test_clouds``.
"""

from pathlib import Path

import pytest

from tests.release.install.installing import DEFAULT_PLUGINS, ROOT, install_lowest, run, stores_an_object

pytestmark = [pytest.mark.system, pytest.mark.timeout(900), pytest.mark.full]

TOOLS = ("boto3", "httpx", "hypothesis", "pytest", "pytest-timeout")
SUITES = (
    "core/tests/admin",
    "plugins/admin/tests/test_allowed_changes.py",
    "plugins/admin/tests/test_api.py",
    "plugins/admin/tests/test_output.py",
    "plugins/admin/tests/test_processes.py",
    "plugins/admin/tests/test_routes.py",
    "core/tests/app",
    "core/tests/http/test_entry.py",
    "core/tests/http/test_forms.py",
    "core/tests/http/test_protocol.py",
    "plugins/features/tests/notifications/test_broker_settings.py",
    "plugins/features/tests/notifications/test_nats.py",
    "core/tests/objects/encryption",
    "core/tests/objects/test_checksums.py",
    "core/tests/s3/test_complete.py",
    "core/tests/s3/test_post_form.py",
    "core/tests/test_printing.py",
    "plugins/metadata-raft/tests/network/test_internal_http.py",
    "plugins/metadata-raft/tests/log/test_log_entry.py",
    "plugins/metadata-raft/tests/log/test_logs.py",
)


@pytest.fixture(scope="module")
def programs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("lowest")
    projects = (
        "core[amqp,nats,sqs]",
        *(f"plugins/{name}" for name in DEFAULT_PLUGINS),
        "plugins/metadata-raft[postgres]",
    )
    return install_lowest(folder / "venv", *projects, tools=TOOLS)


def test_server_of_lowest_versions_stores_an_object(programs, tmp_path):
    stores_an_object(programs, tmp_path)


def test_short_suites_pass_with_lowest_versions(programs):
    options = ("-p", "no:cacheprovider", "-m", "not system", "--timeout=120")
    options += ("-k", "not test_each_feature_is_refused_only_after_its_use")  # old boto3 has no annotations
    assert " passed" in run(str(programs / "python"), "-m", "pytest", *options, *SUITES, cwd=ROOT)
