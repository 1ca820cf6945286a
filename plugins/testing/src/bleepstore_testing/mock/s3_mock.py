"""``mock_s3``: sends the S3 requests of a test to a real server on this machine."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import AbstractContextManager
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any, TypeVar, overload

from bleepstore_testing.mock.mock_decorators import decorate
from bleepstore_testing.mock.mock_uses import MOCK_SERVER, Use

if TYPE_CHECKING:
    from bleepstore_testing.server.server import Server

_OF_SERVER = frozenset(
    ("fail", "hold", "age", "requests", "events", "create_bucket", "delete_bucket", "reset", "environment")
) | {"fork_bucket", "keep_bucket", "endpoint", "access_key", "secret_key", "region"}
"""The attributes of the server that an active mock has too."""

_T = TypeVar("_T")
_Config = Mapping[str, Any]


class MockS3:
    """A decorator for functions and classes, and a context manager. It also has ``start`` and ``stop``.

    While it is active, botocore and aiobotocore send S3 requests only to one server of this process, and the
    mock has that server's ``fail``, ``hold``, ``age``, ``requests`` and ``events``. Each outermost use begins
    with the state of a new server. Uses inside it share that state.
    """

    def __init__(self, *, strict: bool | None = None) -> None:
        self._strict = strict
        self._started: list[tuple[AbstractContextManager[Use], Use]] = []

    @overload
    def __call__(self, /, *, config: _Config | None = None, strict: bool | None = None) -> MockS3: ...

    @overload
    def __call__(
        self,
        target: _T,
        /,
        config: _Config | None = None,
        *,
        strict: bool | None = None,
        reset: bool = True,
        remove_data: bool = True,
    ) -> _T: ...

    def __call__(
        self,
        target: Any = None,
        /,
        config: _Config | None = None,
        *,
        strict: bool | None = None,
        reset: bool = True,
        remove_data: bool = True,
    ) -> Any:
        """Decorate a function or class. Without one, return a new mock.

        ``strict=True`` refuses unknown keys, wrong clocks and invented names, as AWS does. By default, a use
        is lenient unless it is inside a strict one. moto's ``config`` has no effect, and raises ValueError if
        it excludes S3. ``reset`` and ``remove_data`` are those of :meth:`start` and :meth:`stop`.
        These three arguments exist since API 2.7.
        """
        _check_config(config)
        strict = self._strict if strict is None else strict
        if target is not None:
            return decorate(
                target, partial(MOCK_SERVER.use, strict=strict, reset=reset, remove_data=remove_data)
            )
        if not (reset and remove_data):
            raise TypeError(
                "without a function to decorate, call start(reset=False) and stop(remove_data=False)"
            )
        return MockS3(strict=strict)

    def start(self, reset: bool = True) -> Server:
        """Begin a use, and return the server. Raises RuntimeError if requests cannot be redirected.

        With ``reset=False``, it continues with the state that ``stop(remove_data=False)`` has kept.
        """
        block = MOCK_SERVER.use(strict=self._strict, reset=reset)
        use = block.__enter__()
        self._started.append((block, use))
        return use.server

    def stop(self, remove_data: bool = True) -> None:
        """End the last use that this object began. Raises AssertionError if a fault matched no request."""
        __tracebackhide__ = True
        if self._started:
            self._started[-1][1].remove_data = remove_data
        self.__exit__(None, None, None)

    def __enter__(self) -> Server:
        """Start the mock, as :meth:`start` does."""
        return self.start()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stop the mock, as :meth:`stop` does. An unused fault does not hide an error of the block."""
        __tracebackhide__ = True
        if not self._started:
            raise RuntimeError("mock_s3.stop() was called without start() on the same object")
        block, _ = self._started.pop()
        block.__exit__(kind, error, trace)

    def __getattr__(self, name: str) -> Any:
        """An attribute of the server, such as ``fail``."""
        if name not in _OF_SERVER:
            raise AttributeError(f"mock_s3 has no attribute {name!r}")
        if (server := MOCK_SERVER.current) is None:
            raise RuntimeError(
                f"mock_s3.{name} needs an active mock: use it inside @mock_s3 or with mock_s3()"
            )
        return getattr(server, name)


def _check_config(config: object) -> None:
    """Check the argument ``config`` of moto's ``mock_aws``, which ``mock_s3`` accepts.

    No option has an effect: they are about other services, or about keys and sessions, which the mock does
    not change. Raises TypeError for a wrong form, and ValueError if requests to S3 are not to reach the mock.
    Authority: https://docs.getmoto.org/en/latest/docs/configuration/index.html
    """
    core = _section(_section(config, "config").get("core"), "config: core")
    passthrough = _section(core.get("passthrough"), "config: core.passthrough")
    allowed = core.get("service_whitelist")
    for option, excludes_s3 in {
        "passthrough.services": "s3" in (passthrough.get("services") or ()),
        "passthrough.urls": any("s3" in str(url) for url in passthrough.get("urls") or ()),
        "service_whitelist": allowed is not None and "s3" not in allowed,
    }.items():
        if excludes_s3:
            raise ValueError(
                f"config: core.{option} excludes requests to S3, but mock_s3 intercepts all of them: remove "
                "the option, and send such requests between stop(remove_data=False) and start(reset=False)"
            )


def _section(value: object, name: str) -> Mapping[str, Any]:
    if value is not None and not isinstance(value, Mapping):
        raise TypeError(f"{name} must be a dictionary, not {value!r}")
    return value or {}


mock_s3 = MockS3()
