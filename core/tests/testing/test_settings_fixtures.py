"""Which fixtures of a project configure the server: those for release 0.3, and those for 0.4."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.full

SETTINGS = '{"server": {"region": "eu-west-1"}}'
OTHER = '{"server": {"region": "eu-west-2"}}'
DEFAULT, CONFIGURED, BOTH = ["us-east-1"], ["eu-west-1"], ["eu-west-1", "eu-west-2"]
SESSION = '@pytest.fixture(scope="session")\n'
PARAMETERS = f'@pytest.fixture(scope="session", params={BOTH})\n'
FROM_PARAMETER = '(request): return {"server": {"region": request.param}}'
EARLIER = f"{SESSION}def s3_settings(): return {SETTINGS}\n"
MARK = "pytestmark = pytest.mark.parametrize"
EITHER_NAME = {
    "override": (f"{SESSION}def NAME(NAME): return NAME | {SETTINGS}", CONFIGURED),
    "section_of_plugin": (f"{SESSION}def NAME(): return {SETTINGS} | {{'select': {{}}}}", CONFIGURED),
    "parameters": (f"{PARAMETERS}def NAME{FROM_PARAMETER}", BOTH),
    "mark": (f"{MARK}('NAME', [{SETTINGS}, {OTHER}], scope='session')", BOTH),
    "mark_over_fixture": (
        f"{MARK}('NAME', [{SETTINGS}, {OTHER}], scope='session')\n@pytest.fixture\ndef NAME(missing): pass",
        BOTH,
    ),
    "indirect_mark": (f"{MARK}('NAME', {BOTH}, indirect=True)\n{SESSION}def NAME{FROM_PARAMETER}", BOTH),
    "mark_of_argument": (
        f"{MARK}('region', {BOTH}, scope='session')\n"
        f"{SESSION}def NAME(region): return {{'server': {{'region': region}}}}",
        BOTH,
    ),
    "hook": (
        "def pytest_generate_tests(metafunc):\n    if 'NAME' in metafunc.fixturenames:\n"
        f"        metafunc.parametrize('NAME', [{SETTINGS}, {OTHER}], scope='session')",
        BOTH,
    ),
    "autouse_with_server": (
        f"{PARAMETERS}def NAME{FROM_PARAMETER}\n"
        "@pytest.fixture(scope='session', autouse=True)\ndef early(s3_server): pass",
        BOTH,
    ),
    "after_autouse": (
        f"@pytest.fixture(scope='session', autouse=True)\ndef early(): GIVEN.update({SETTINGS})\n"
        f"GIVEN = {{}}\n{SESSION}def NAME(): return dict(GIVEN)",
        CONFIGURED,
    ),
    "function_scope": (f"@pytest.fixture\ndef NAME(): return {SETTINGS}", DEFAULT),
    "needs_the_server": (
        f"{SESSION}def url(s3_server): return 1\n{SESSION}def NAME(url): return {SETTINGS}",
        DEFAULT,
    ),
    "other_keys": (f"{SESSION}def NAME(): return {{'bucket': 'b'}}", DEFAULT),
    "no_mapping": (f"{SESSION}def NAME(): return object()", DEFAULT),
}
CASES = {
    **{
        f"{name}_{case}": (fixtures.replace("NAME", name), regions)
        for name in ("s3_settings", "bleepstore_settings")
        for case, (fixtures, regions) in EITHER_NAME.items()
    },
    "earlier_with_other_key": (f"{SESSION}def s3_settings(): return {SETTINGS} | {{'bucket': 'b'}}", DEFAULT),
    "new_with_typo": (f"{SESSION}def bleepstore_settings(): return {{'servr': {{}}}}", ["servr"]),
    "new_hides_earlier": (
        f"{SESSION}def bleepstore_settings(): return {SETTINGS}\n"
        f"{SESSION}def s3_settings(request): assert request._pyfuncitem.name != 'test_region'",
        CONFIGURED,
    ),
    "earlier_and_new_of_function_scope": (
        f"{EARLIER}@pytest.fixture\ndef bleepstore_settings(): 1",
        CONFIGURED,
    ),
    "earlier_and_unrelated_new": (
        f"{PARAMETERS}def s3_settings{FROM_PARAMETER}\n"
        f"{SESSION}def bleepstore_settings(): return {{'url': 1}}",
        BOTH,
    ),
    "earlier_made_from_new": (
        f"{SESSION}def bleepstore_settings(): return {OTHER}\n"
        f"{SESSION}def s3_settings(bleepstore_settings): return bleepstore_settings | {SETTINGS}",
        CONFIGURED,
    ),
    "new_extends_earlier": (
        f"{EARLIER}{SESSION}def bleepstore_settings(bleepstore_settings): return bleepstore_settings",
        CONFIGURED,
    ),
    "unrelated_server": (
        f"{PARAMETERS}def s3_settings(): pass\n"
        "@pytest.fixture\ndef s3_server(): return type('Own', (), {'region': 'own'})",
        ["own"],
    ),
}
CONFTEST = """
import contextlib, types
import bleepstore.testing

@contextlib.contextmanager
def recording_server(settings):
    unknown = [name for name in settings if name not in ("server", "select")]
    region = settings.get("server", {}).get("region", "us-east-1")
    yield types.SimpleNamespace(region=",".join(unknown) or region)

bleepstore.testing.Server = recording_server
"""
TESTS = """
def test_region(s3_server):
    print("region:", s3_server.region)

def test_own_fixtures(s3_settings, bleepstore_settings, s3_server):
    assert s3_server.region
"""
PLUGIN = ("-p", "bleepstore.pytest_plugin")


def run_project(folder, text: str, *options: str, imports: str = "") -> subprocess.CompletedProcess[str]:
    (folder / "conftest.py").write_text(CONFTEST + imports)
    (folder / "test_project.py").write_text(f"import pytest\n{text}")
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-W", "error", "-rP", *options],
        cwd=folder,
        env={"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
    )


def regions_of(done: subprocess.CompletedProcess[str]) -> list[str]:
    assert done.returncode == 0, done.stdout + done.stderr
    return [line.split()[1] for line in done.stdout.splitlines() if line.startswith("region:")]


@pytest.mark.parametrize("case", CASES)
def test_server_gets_only_the_settings_that_are_meant_for_it(case, tmp_path):
    fixtures, regions = CASES[case]
    assert regions_of(run_project(tmp_path, fixtures + TESTS, *PLUGIN)) == regions


@pytest.mark.parametrize("case", [case for case, (_, regions) in CASES.items() if regions == BOTH])
def test_parameters_apply_to_fixtures_that_are_imported_without_the_plugin(case, tmp_path):
    imports = "from bleepstore.pytest_plugin import bleepstore_settings, s3_server, s3_settings"
    assert regions_of(run_project(tmp_path, CASES[case][0] + TESTS, imports=imports)) == BOTH


@pytest.mark.ci
def test_parameters_apply_to_a_server_that_is_imported_under_another_name(tmp_path):
    text = (
        f"from bleepstore.pytest_plugin import s3_server\n{PARAMETERS}def bleepstore_settings{FROM_PARAMETER}"
    )
    text = text.replace("s3_server", "s3_server as storage") + TESTS.replace("s3_server", "storage")
    assert regions_of(run_project(tmp_path, text, "-k", "test_region")) == BOTH


@pytest.mark.parametrize("name", ["s3_settings", "bleepstore_settings"])
def test_imported_server_fixture_needs_only_one_of_the_names(name, tmp_path):
    text = f"from bleepstore.pytest_plugin import s3_server\n{SESSION}def {name}(): return {SETTINGS}{TESTS}"
    assert regions_of(run_project(tmp_path, text, "-k", "test_region")) == CONFIGURED


def test_mark_without_session_scope_is_not_silently_ignored(tmp_path):
    done = run_project(tmp_path, f"{MARK}('s3_settings', [{SETTINGS}]){TESTS}", *PLUGIN)
    assert "uses no argument 's3_settings'" in done.stdout


@pytest.mark.parametrize("decorator", ["@pytest.fixture\n", SESSION], ids=["scope", "keys"])
def test_report_of_a_failure_names_the_ignored_fixture(decorator, tmp_path):
    text = f"{decorator}def bleepstore_settings(): return {{'url': 1}}\ndef test_it(s3_server): assert False"
    assert "s3_server ignores the fixture bleepstore_settings" in run_project(tmp_path, text, *PLUGIN).stdout
