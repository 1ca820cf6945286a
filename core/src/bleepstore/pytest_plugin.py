"""pytest fixtures for tests that need an S3 server.

pytest loads this module in every environment in which BleepStore is installed. It therefore imports the
server only when a test uses a fixture.
"""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from bleepstore.testing import Server
    from bleepstore.testing.events import Events
    from bleepstore.testing.rehearsing import Rehearsing


_EARLIER = "s3_settings"
"""The earlier name of ``bleepstore_settings``. Projects also have unrelated fixtures of this name."""


@pytest.fixture(scope="session")
def bleepstore_settings(request: pytest.FixtureRequest) -> dict[str, Any]:
    """Settings of the server, in the form of a configuration file. Override this in ``conftest.py``."""
    test = request._pyfuncitem
    if not _earlier_fixtures(test):
        return {}
    settings = request.getfixturevalue(_EARLIER)
    # pytest does this only for arguments: the next parameter of that fixture needs a new server.
    own = request._fixturedef  # type: ignore[attr-defined]
    _definitions(test, _EARLIER)[-1].addfinalizer(lambda: own.finish(request))
    return dict(settings) if isinstance(settings, Mapping) and _are_sections(settings) else {}


@pytest.fixture(scope="session")
def s3_settings() -> dict[str, Any]:
    """The earlier name of ``bleepstore_settings``.

    An override counts if it has session scope, needs none of these fixtures, and has only known sections.
    """
    return {}


@pytest.hookimpl(tryfirst=True)
def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Make tests depend on an override of ``s3_settings`` that counts, so that its parameters apply."""
    for name, definitions in _depend_on_earlier(metafunc.definition, metafunc.fixturenames).items():
        metafunc._arg2fixturedefs.setdefault(name, definitions)


def pytest_itemcollected(item: pytest.Item) -> None:
    """Restore that dependency, which pytest removes when it applies parameters."""
    _depend_on_earlier(item, getattr(item, "fixturenames", []))


def _depend_on_earlier(test: Any, names: list[str]) -> dict[str, Sequence[Any]]:
    """Put :func:`_earlier_fixtures` first in the fixture names of a test that needs them, and return them."""
    if "bleepstore_settings" not in names:
        return {}
    definitions = _definitions(test, "bleepstore_settings")
    needed = _earlier_fixtures(test) if definitions and definitions[-1].func.__module__ == __name__ else {}
    names[:] = [*reversed(needed), *(name for name in names if name not in needed)]
    return needed


def _definitions(test: Any, name: str) -> Sequence[Any]:
    """The fixtures of this name that a test can see. Each overrides those before it."""
    where = test if pytest.version_tuple[:2] >= (8, 1) else test.nodeid
    return test.session._fixturemanager.getfixturedefs(name, where) or ()


def _earlier_fixtures(test: Any) -> dict[str, Sequence[Any]]:
    """A project's ``s3_settings`` and all fixtures that it needs. Empty if the server cannot depend on it."""
    overrides = _definitions(test, _EARLIER)
    if not overrides or overrides[-1].scope != "session" or overrides[-1].func.__module__ == __name__:
        return {}
    needed: dict[str, Sequence[Any]] = {}
    names = [_EARLIER]
    for name in names:
        if name in needed or not (definitions := _definitions(test, name)):
            continue
        needed[name] = definitions
        for definition in reversed(definitions):
            if name != _EARLIER and definition.func.__module__ == __name__:
                return {}
            names += definition.argnames
            if name not in definition.argnames:
                break
    return needed


def _are_sections(names: Iterable[Any]) -> bool:
    """Whether the core or an installed plugin has a section for each name."""
    from bleepstore.settings import Settings, settable

    unknown = set(names) - {item.name for item in settable(Settings)}
    if unknown:
        from bleepstore.app.discovery import discover

        hook = discover(lenient=True).manager.hook
        unknown -= {spec.name for specs in hook.bleepstore_sections() for spec in specs}
    return not unknown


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
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the last requests to the report of a failure."""
    report = yield
    for server in _servers() if report.failed else ():
        if text := server._report():
            report.sections.append((f"Requests to S3 at {server.endpoint}", text))
    return report


@pytest.fixture(scope="session")
def s3_server(bleepstore_settings: dict[str, Any]) -> Iterator[Server]:
    """The S3 server for all tests of this process, with endpoint, keys, fail(), requests() and age()."""
    from bleepstore.testing import Server

    with Server(bleepstore_settings) as server:
        yield server


@pytest.fixture
def s3_bucket(s3_server: Server) -> Iterator[str]:
    """The name of an empty bucket for this test. The bucket is deleted after the test."""
    from uuid import uuid4

    name = f"test-{uuid4()}"
    s3_server.create_bucket(name)
    yield name
    s3_server.delete_bucket(name)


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
