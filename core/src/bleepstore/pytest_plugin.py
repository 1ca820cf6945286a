"""pytest fixtures for tests that need an S3 server.

pytest loads this module in every environment in which BleepStore is installed. It therefore imports the
server only when a test uses a fixture.
"""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Literal

import pytest

from bleepstore.testing import settings_fixtures

if TYPE_CHECKING:
    from bleepstore.testing import Server
    from bleepstore.testing.events import Events
    from bleepstore.testing.rehearsing import Rehearsing

_REDIRECT = "bleepstore_redirect"


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option ``bleepstore_redirect`` to the configuration file of pytest."""
    text = "send the S3 requests of boto3 in all tests to the server of the fixture s3_server"
    parser.addini(_REDIRECT, text, type="bool", default=False)


def pytest_configure(config: pytest.Config) -> None:
    """If the option is set, all tests use the server. Otherwise their order would decide which are safe."""
    if config.getini(_REDIRECT):
        config.addinivalue_line("usefixtures", settings_fixtures.SERVER)


def _session_with_hooks(fixture_name: str, config: pytest.Config) -> Literal["session"]:
    """A scope that also registers the hooks for parameters, if a project has imported only the fixtures.

    pytest calls it when it finds the fixture, before it collects the tests that use it:
    https://docs.pytest.org/en/stable/how-to/fixtures.html#dynamic-scope
    """
    plugins = config.pluginmanager
    if not any(map(plugins.is_registered, (sys.modules[__name__], _ParameterHooks))):
        plugins.register(_ParameterHooks, "bleepstore-parameters")
    return "session"


@pytest.fixture(scope=_session_with_hooks)
def bleepstore_settings(request: pytest.FixtureRequest) -> dict[str, Any]:
    """Settings of the server, in the form of a configuration file. Override this in ``conftest.py``.

    An override counts if it has session scope, does not need the server, and returns sections of settings.
    """
    return settings_fixtures.requested_settings(request, [settings_fixtures.EARLIER])


@pytest.fixture(scope="session")
def s3_settings() -> dict[str, Any]:
    """The earlier name of ``bleepstore_settings``."""
    return {}


@pytest.hookimpl(tryfirst=True)
def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Make tests depend on the fixture with the settings of the server, so that its parameters apply."""
    added = settings_fixtures.add_dependencies(metafunc.definition, metafunc.fixturenames)
    for name, definitions in added.items():
        metafunc._arg2fixturedefs.setdefault(name, definitions)


def pytest_itemcollected(item: pytest.Item) -> None:
    """Restore that dependency, which pytest removes when it applies parameters."""
    settings_fixtures.add_dependencies(item, getattr(item, "fixturenames", []))


class _ParameterHooks:
    pytest_generate_tests = staticmethod(pytest_generate_tests)
    pytest_itemcollected = staticmethod(pytest_itemcollected)


def _servers() -> Sequence[Rehearsing]:
    """The running servers for tests, whichever fixture or class has started them."""
    return tuple(getattr(sys.modules.get("bleepstore.testing.rehearsing"), "RUNNING", ()))


def _finish_faults() -> str:
    return "\n".join(filter(None, [server._finish_faults() for server in _servers()]))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup() -> None:
    """Begin the list of requests for the report of a failure."""
    for server in _servers():
        server._begin_test(with_fixtures=True)


def _refill_retry_quota(client: Any) -> None:
    """Let a shared boto3 client repeat requests again, after earlier tests have made it give up.

    botocore has no public way. If its ``retries.standard`` changes, this does nothing.
    """
    with contextlib.suppress(AttributeError, TypeError):
        for handler in client.meta.events._emitter._handlers.prefix_search("after-call.s3"):
            if getattr(handler, "__name__", "") == "release_retry_quota":
                quota = handler.__self__._quota
                quota.release(quota.INITIAL_CAPACITY)


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """Begin the list of ``requests()``, and fail a test that passes although a fault matched no request."""
    __tracebackhide__ = True
    for server in _servers():
        server._begin_test(with_fixtures=False)
        _refill_retry_quota(getattr(item, "funcargs", {}).get("s3_client"))
    result = yield
    if complaints := _finish_faults():
        pytest.fail(complaints, pytrace=False)
    return result


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_teardown() -> Generator[None, object, object]:
    """Remove faults and holds before the fixtures end, and again if these have added some."""
    __tracebackhide__ = True
    _finish_faults()
    try:
        return (yield)
    finally:
        _finish_faults()


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the last requests to the report of a failure."""
    report = yield
    if report.failed and (note := settings_fixtures.ignored_note(item)):
        report.sections.append(("Settings of S3", note))
    for server in _servers() if report.failed else ():
        if text := server._report():
            report.sections.append((f"Requests to S3 at {server.endpoint}", text))
    return report


@pytest.fixture(scope=_session_with_hooks)
def s3_server(request: pytest.FixtureRequest) -> Iterator[Server]:
    """The S3 server for all tests of this process, with endpoint, keys, fail(), requests() and age()."""
    from bleepstore.testing import Server

    names = settings_fixtures.CURRENT, settings_fixtures.EARLIER
    with (
        Server(settings_fixtures.requested_settings(request, names)) as server,
        server.redirect() if _redirects(request.config) else contextlib.nullcontext(),
    ):
        yield server


def _redirects(config: pytest.Config) -> bool:
    try:
        return bool(config.getini(_REDIRECT))
    except ValueError:  # a conftest.py has imported the fixtures without the hooks
        return False


@pytest.fixture
def s3_bucket(s3_server: Server) -> Iterator[str]:
    """The name of an empty bucket for this test. The bucket is deleted after the test."""
    from uuid import uuid4

    name = f"test-{uuid4()}"
    s3_server.create_bucket(name)
    yield name
    s3_server.delete_bucket(name)


@pytest.fixture
def s3_fork(s3_server: Server) -> Iterator[Callable[[str], str]]:
    """``s3_fork("golden")`` returns the name of a new copy of that bucket. It is deleted after the test.

    While ``mock_s3`` is active, the bucket is on the server of the mock. Since API 2.6.
    """
    from uuid import uuid4

    with contextlib.ExitStack() as forks:

        def fork(source: str) -> str:
            uses = sys.modules.get("bleepstore.testing.mock_uses")
            server: Server = (uses and uses.MOCK_SERVER.current) or s3_server
            name = f"test-{uuid4()}"
            server.fork_bucket(source, name)
            forks.callback(server.delete_bucket, name)
            return name

        yield fork


@pytest.fixture
def s3_events(s3_server: Server, s3_bucket: str) -> Events:
    """The events of ``s3_bucket``: ``s3_events.wait("ObjectCreated:Put", key="cat.jpg")`` returns one.

    ``list(s3_events)`` returns all events so far.
    """
    from bleepstore.testing.events import Events

    return Events(s3_server, s3_bucket)


@pytest.fixture(scope="session")
def s3_client(s3_server: Server) -> Any:
    """A boto3 client for the server, shared by all tests."""
    try:
        import boto3
    except ModuleNotFoundError:
        pytest.fail("the fixture s3_client needs boto3: pip install boto3", pytrace=False)
    return boto3.client(
        "s3",
        endpoint_url=s3_server.endpoint,
        aws_access_key_id=s3_server.access_key,
        aws_secret_access_key=s3_server.secret_key,
        region_name=s3_server.region,
    )
