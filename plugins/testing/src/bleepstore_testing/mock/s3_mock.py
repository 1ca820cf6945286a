"""``mock_aws`` and ``mock_s3``: they send the S3 requests of a test to a real server on this machine."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from contextlib import AbstractContextManager
from functools import partial
from types import TracebackType
from typing import TYPE_CHECKING, Any, TypeVar, overload

from bleepstore_testing.mock.mock_decorators import decorate
from bleepstore_testing.mock.mock_uses import MOCK_SERVER, Use
from bleepstore_testing.server.redirection.route import Protection

if TYPE_CHECKING:
    from bleepstore_testing.server.server import Server

_OF_SERVER = frozenset(
    ("fail", "hold", "age", "requests", "events", "create_bucket", "delete_bucket", "reset", "environment")
) | {"fork_bucket", "keep_bucket", "policy", "permissions", "endpoint", "access_key", "secret_key", "region"}
"""The attributes of the server that an active mock has too."""

_T = TypeVar("_T")
_MotoConfig = Mapping[str, Any]
_Config = _MotoConfig | str | os.PathLike[str]


class MockS3:
    """A decorator for functions and classes, and a context manager. It also has ``start`` and ``stop``.

    While it is active, botocore and the data libraries send S3 requests to one server of this process, and
    the mock has that server's methods, such as ``fail``, ``requests`` and ``policy``. Each outermost use
    begins with the state of a new server. Uses inside it share that state.

    ``mock_aws`` and ``mock_s3`` are its instances. ``mock_aws`` also replaces the credentials
    and refuses requests to other AWS services.
    """

    def __init__(self, *, strict: bool | None = None) -> None:
        self._strict = strict
        self._protection: Protection | None = None
        self._file: str | None = None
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
        is lenient unless it is inside a strict one. ``reset`` and ``remove_data`` are those of :meth:`start`
        and :meth:`stop`.

        ``config`` is the path of a configuration file, whose ``buckets``, ``users``, ``groups`` and
        ``policies`` each use begins with. Or it is moto's dictionary, of which only ``passthrough`` has an
        effect: ``mock_aws`` lets these requests pass. It raises ValueError if it excludes S3.
        """
        file = self._file
        if isinstance(config, str | os.PathLike):
            file = os.path.abspath(config)  # noqa: PTH100 - a test may change the current folder
            config = None
        _check_config(config, self._name)
        protection = self._protection
        if protection is not None and config is not None:
            protection = _protection_of(config)
        strict = self._strict if strict is None else strict
        if target is not None:
            use = partial(MOCK_SERVER.use, strict=strict, protection=protection, config=file)
            return decorate(target, partial(use, reset=reset, remove_data=remove_data))
        if not (reset and remove_data):
            raise TypeError(
                "without a function to decorate, call start(reset=False) and stop(remove_data=False)"
            )
        mock = MockS3(strict=strict)
        mock._protection = protection
        mock._file = file
        return mock

    def __repr__(self) -> str:
        """The name under which it is imported."""
        return self._name

    @property
    def _name(self) -> str:
        return "mock_s3" if self._protection is None else "mock_aws"

    def start(self, reset: bool = True) -> Server:
        """Begin a use, and return the server. Raises RuntimeError if requests cannot be redirected.

        With ``reset=False``, it continues with the state that ``stop(remove_data=False)`` has kept.
        """
        block = MOCK_SERVER.use(
            strict=self._strict, reset=reset, protection=self._protection, config=self._file
        )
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
            raise RuntimeError(f"{self._name}.stop() was called without start() on the same object")
        block, _ = self._started.pop()
        block.__exit__(kind, error, trace)

    def __getattr__(self, name: str) -> Any:
        """An attribute of the server, such as ``fail``."""
        if name.startswith("_"):
            raise AttributeError(name)  # `copy` asks before the instance has its own attributes
        mock = self._name
        if name not in _OF_SERVER:
            raise AttributeError(f"{mock} has no attribute {name!r}")
        if (server := MOCK_SERVER.current) is None:
            raise RuntimeError(
                f"{mock}.{name} needs an active mock: use it inside @{mock} or with {mock}(). "
                f"With the pytest fixtures, use s3_server.{name}"
            )
        return getattr(server, name)


def _check_config(config: object, mock: str) -> None:
    """Check the argument ``config`` of moto's ``mock_aws``.

    Raises TypeError for a wrong form, and ValueError if requests to S3 are not to reach the mock.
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
                f"config: core.{option} excludes requests to S3, but {mock} intercepts all of them: remove "
                "the option, and send such requests between stop(remove_data=False) and start(reset=False)"
            )


def _protection_of(config: _MotoConfig) -> Protection:
    """The protection with the exceptions of a checked ``config``. Raises TypeError and ValueError."""
    core = config.get("core") or {}
    if not core.get("mock_credentials", True):
        raise ValueError(
            "config: core.mock_credentials is False, but mock_aws always replaces the credentials: remove "
            "the option, or use mock_s3, which keeps them"
        )

    passthrough = core.get("passthrough") or {}
    services = _strings(passthrough, "services")
    urls = _strings(passthrough, "urls")
    for url in urls:
        try:
            re.compile(url)
        except re.error as error:
            raise ValueError(f"config: core.passthrough.urls: {url!r} is not a pattern: {error}") from None
    return Protection(services=services, urls=urls)


def _strings(passthrough: _MotoConfig, name: str) -> tuple[str, ...]:
    values = passthrough.get(name) or ()
    if isinstance(values, str) or not all(isinstance(value, str) for value in values):
        raise TypeError(f"config: core.passthrough.{name} must be a list of strings, not {values!r}")
    return tuple(values)


def _section(value: object, name: str) -> Mapping[str, Any]:
    if value is not None and not isinstance(value, Mapping):
        raise TypeError(f"{name} must be a dictionary, not {value!r}")
    return value or {}


mock_s3 = MockS3()
mock_aws = MockS3()
mock_aws._protection = Protection()
