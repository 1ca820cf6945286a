"""``bleepstore_settings``, and which fixtures of the name ``s3_settings`` configure the server."""

import subprocess
import sys

import pytest

SETTINGS = '{"server": {"region": "eu-west-1"}}'
DEFAULT, CONFIGURED = ["us-east-1"], ["eu-west-1"]
SESSION = '@pytest.fixture(scope="session")\n'
CASES = {
    "new_name": (f"{SESSION}def bleepstore_settings(): return {SETTINGS}", CONFIGURED),
    "earlier_name": (f"{SESSION}def s3_settings(s3_settings): return s3_settings | {SETTINGS}", CONFIGURED),
    "section_of_plugin": (f"{SESSION}def s3_settings(): return {SETTINGS} | {{'select': {{}}}}", CONFIGURED),
    "parameters": (
        '@pytest.fixture(scope="session", params=["eu-west-1", "eu-west-2"])\n'
        'def s3_settings(request): return {"server": {"region": request.param}}',
        ["eu-west-1", "eu-west-2"],
    ),
    "function_scope": (f"@pytest.fixture\ndef s3_settings(): return {SETTINGS}", DEFAULT),
    "needs_the_server": (
        f"{SESSION}def url(s3_client): return 1\n{SESSION}def s3_settings(url): return {SETTINGS}",
        DEFAULT,
    ),
    "other_keys": (f"{SESSION}def s3_settings(): return {SETTINGS} | {{'bucket': 'b'}}", DEFAULT),
    "no_mapping": (f"{SESSION}def s3_settings(): return object()", DEFAULT),
}
CONFTEST = """
import contextlib, types
import bleepstore.testing

@contextlib.contextmanager
def recording_server(settings):
    region = settings.get("server", {}).get("region", "us-east-1")
    yield types.SimpleNamespace(region=region, endpoint="http://127.0.0.1:9", access_key="a", secret_key="s")

bleepstore.testing.Server = recording_server
"""
TESTS = """
def test_region(s3_server):
    print("region:", s3_server.region)

def test_own_fixture(s3_settings, s3_server):
    assert s3_settings is not None
"""


@pytest.mark.full
@pytest.mark.parametrize("case", CASES)
def test_server_gets_only_the_settings_that_are_meant_for_it(case, tmp_path):
    fixtures, regions = CASES[case]
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_project.py").write_text(f"import pytest\n{fixtures}\n{TESTS}")
    options = ("-p", "bleepstore.pytest_plugin", "-p", "no:cacheprovider", "-W", "error", "-rP")
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options],
        cwd=tmp_path,
        env={"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert [line.split()[1] for line in done.stdout.splitlines() if line.startswith("region:")] == regions
