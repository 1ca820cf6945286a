"""The methods of :class:`bleepstore.testing.Server` that need a server for tests, such as ``fail``."""

from __future__ import annotations

import contextlib
import json
import mmap
import os
import sys
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, TypeAlias, TypeVar

from bleepstore_testing.server.faults import Fault, Hold
from bleepstore_testing.server.recorded_requests import Request

if TYPE_CHECKING:
    from bleepstore_testing.server.permissions import Permissions

SHOWN = 20
"""Maximum number of requests in the report of a failed test."""
_WITH_DETAILS = 5
"""Maximum number of failed requests whose query and headers the report has."""
POSITION, FAULTS, COUNTS_SIZE = 0, 1, 16
"""Indexes and size of the counts that ``server_process.shared_counts`` writes."""
RUNNING: list[Rehearsing] = []
"""The servers for tests of this process. ``pytest_plugin`` calls them before and after each test."""

_F = TypeVar("_F", bound=Fault)
_Policy: TypeAlias = str | os.PathLike[str] | Mapping[str, Any]


class Rehearsing(ABC):
    """A part of ``Server``. Any thread may call the methods.

    They raise ValueError for a bad argument, and RuntimeError if the settings rule out a server for tests.
    """

    endpoint: str

    def __init__(self, obstacle: str) -> None:
        """Begin without faults. ``obstacle`` is the setting that rules out a server for tests, or ``""``."""
        from bleepstore_testing.server.role_blocks import RoleBlocks  # each run of pytest imports this module

        self._obstacle = obstacle
        self._faults: list[Fault] = []
        """Faults and holds since the end of the last test, including removed ones."""
        self._roles = RoleBlocks(self._rehearse)
        self._start = 0
        """The position of the server's log after which :meth:`requests` begins."""
        self._start_of_report = 0
        """The position before the fixtures of the test."""
        self._counts = memoryview(bytes(COUNTS_SIZE)).cast("Q")

    def fail(
        self,
        operation: str | Iterable[str] | None = None,
        *,
        bucket: str | None = None,
        key: str | None = None,
        user: str | None = None,
        times: int | None = None,
        skip: int = 0,
        share: float | None = None,
        seed: int = 0,
        error: str | None = None,
        message: str | None = None,
        when: Literal["before", "after", "body"] = "before",
        disconnect: Literal["before", "after"] | None = None,
        truncate: int | None = None,
        stall: int | None = None,
        corrupt: int | None = None,
        delay: float | None = None,
        bandwidth: int | None = None,
        page_size: int | None = None,
        required: bool = True,
    ) -> Fault:
        """Make matching requests fail from now on. Without an effect, they get InternalError.

        - operation: a name such as ``PutObject``, or several. The default is all operations.
        - bucket: a pattern with ``*`` and ``?``.
        - key: such a pattern. It is compared with the prefix of a listing and the destination of a copy.
        - user: only requests of this user.
        - times: the maximum number of affected requests. Each retry of an SDK is a request.
        - skip: the number of matching requests that pass first.
        - share: affect this part of the matching requests, from 0 to 1.
        - seed: the same seed selects the same share.
        - error: a code of S3, such as ``SlowDown``. In DeleteObjects, ``key`` limits it to single keys.
        - message: replaces the message of the error.
        - when: send the error before the operation, after it took effect, or in the body of a 200.
        - disconnect: close the connection before the operation, or after it took effect.
        - truncate: end the body of the reply after this many bytes.
        - stall: pause the body after this many bytes, until the fault is released or removed.
        - corrupt: change the byte at this offset of the body.
        - delay: seconds for which each request waits.
        - bandwidth: bytes a second, in both directions.
        - page_size: the maximum number of entries in a page of a listing.
        - required: whether the test fails if the fault affects no request.
        """
        members: dict[str, Any] = {
            "bucket": bucket,
            "key": key,
            "user": user,
            "times": times,
            "skip": skip or None,
        }
        members |= {"share": share, "seed": seed or None, "error": error, "message": message}
        members |= {"when": None if when == "before" else when, "disconnect": disconnect}
        members |= {"truncate": truncate, "stall": stall, "corrupt": corrupt}
        members |= {"delay": delay, "bandwidth": bandwidth, "page_size": page_size}
        return self._add(Fault, "fail", operation, members, required)

    def hold(
        self,
        operation: str | Iterable[str] | None = None,
        *,
        bucket: str | None = None,
        key: str | None = None,
        user: str | None = None,
        times: int | None = 1,
        skip: int = 0,
        when: Literal["before", "after"] = "before",
        required: bool = True,
    ) -> Hold:
        """Keep matching requests waiting until they are released. See :meth:`fail` for the arguments.

        ``when``: hold a request before the operation, or hold its reply after the operation took effect.
        """
        members: dict[str, Any] = {
            "bucket": bucket,
            "key": key,
            "user": user,
            "times": times,
            "skip": skip or None,
        }
        members["when"] = None if when == "before" else when
        return self._add(Hold, "hold", operation, members, required)

    def requests(
        self,
        operation: str | Iterable[str] | None = None,
        *,
        bucket: str | None = None,
        key: str | None = None,
        user: str | None = None,
        status: int | None = None,
    ) -> list[Request]:
        """The matching requests since the test function began or since ``reset()``, the oldest first.

        Without pytest, they begin at the start of the server. ``bucket`` and ``key`` are patterns with ``*``
        and ``?``. The requests of the fixtures and of this object are not listed.
        """
        names = operation if operation is None or isinstance(operation, str) else ",".join(operation)
        filters = {"operation": names, "bucket": bucket, "key": key, "user": user}
        return self._requests_after(self._start, True, **filters, status=status)

    def age(
        self, bucket: str, *, days: float = 0, hours: float = 0, minutes: float = 0, seconds: float = 0
    ) -> None:
        """Move the stored times of a bucket back, and run the work that became due, such as lifecycle rules.

        The clock and other buckets do not change.
        """
        duration = {"days": days, "hours": hours, "minutes": minutes, "seconds": seconds}
        _check_json(duration)
        self._rehearse("POST", "buckets", bucket, "age", content=duration)

    @contextlib.contextmanager
    def policy(
        self, document: _Policy | Sequence[_Policy], *, context: Mapping[str, Any] | None = None
    ) -> Iterator[None]:
        """Apply an IAM policy to all requests that would act as root, during a ``with`` block.

        - document: the path of a JSON file, JSON text or a dict; or a list with all policies of a role.
        - context: the values of condition keys in production, such as ``{"aws:SourceVpce": "vpce-1"}``.
          ``None`` means that requests do not have the key.

        The methods of this object stay unrestricted. An inner block replaces the policy until it ends.
        Raises ValueError if the policy is invalid or needs more ``context``, and OSError for its file.
        """
        __tracebackhide__ = True
        from bleepstore_testing.server.policy_files import read_policies  # few tests need it

        if isinstance(context, Mapping):
            context = dict(context)
            _check_json(context)
        _forget_cached()  # a cached listing would hide a missing permission
        with self._roles.block({"policies": read_policies(document), "context": context}):
            yield

    @contextlib.contextmanager
    def permissions(self) -> Iterator[Permissions]:
        """Record the permissions that root's requests need during a ``with`` block.

        The ``policy()`` of the result returns them as an IAM policy, inside the block and after it.
        """
        from bleepstore_testing.server.permissions import Permissions  # few tests need it

        _forget_cached()  # a cached listing would hide a needed permission
        with self._roles.block({}) as role:
            yield Permissions(role)

    def _add(
        self,
        kind: type[_F],
        method: str,
        operation: str | Iterable[str] | None,
        members: Mapping[str, Any],
        required: bool,
    ) -> _F:
        given = {name: value for name, value in members.items() if value is not None}
        arguments = [f"{name}={value!r}" for name, value in given.items()]
        if operation is not None:
            given["operation"] = operation if isinstance(operation, str) else list(operation)
            arguments.insert(0, repr(given["operation"]))
        _check_json(given)
        if method == "hold":
            given["hold"] = True
        fault = kind(self, f"{method}({', '.join(arguments)})", given, required=required)
        self._faults.append(fault)
        return fault

    def _requests_after(
        self, position: int, complete: bool = False, /, **filters: str | int | None
    ) -> list[Request]:
        requests: list[Request] = []
        while True:
            page = self._rehearse("GET", "rehearsal", "requests", after=position, **filters)
            if complete and page["dropped"]:
                raise RuntimeError(
                    f"the server no longer has the first {page['dropped']} requests: count them in a shorter "
                    "test, or call reset() first"
                )
            requests += map(Request._from_reply, page["requests"])
            if not page["truncated"]:
                return requests
            position = page["position"]

    def _last_requests(self, position: int, with_details: int = 0) -> list[str]:
        """Lines for the last requests after a position, and one for the number of the others."""
        from bleepstore_testing.server.request_report import (
            report_lines,  # each run of pytest imports this module
        )

        omitted = max(self._counts[POSITION] - position - SHOWN, 0)
        lines = report_lines(self._requests_after(position + omitted), with_details)
        return [f"... {omitted} earlier", *lines] if omitted else lines

    def _begin_rehearsal(self, counts: Path) -> None:
        """Reset the log positions and map the shared counts, after the server has started."""
        self._start = self._start_of_report = 0
        if counts.exists():
            with counts.open("r+b") as file:
                self._counts = memoryview(mmap.mmap(file.fileno(), COUNTS_SIZE)).cast("Q")
            RUNNING.append(self)

    def _end_rehearsal(self) -> None:
        if self in RUNNING:
            RUNNING.remove(self)
        self._roles.abandon()
        self._counts = memoryview(bytes(COUNTS_SIZE)).cast("Q")  # closes the file

    def _begin_test(self, *, with_fixtures: bool) -> None:
        """Begin a new list of requests, before the fixtures of a test and again before its function."""
        self._start = self._counts[POSITION]
        self._roles.begin_test()
        if with_fixtures:
            self._start_of_report = self._start
            self._roles.forget_refusals()
            _forget_cached()

    def _report(self) -> str:
        """The last requests of the test and its fixtures, and each 403 under a policy. Can be empty."""
        if self._counts[POSITION] == self._start_of_report:
            return ""
        try:
            requests = self._last_requests(self._start_of_report, _WITH_DETAILS)
            return "\n".join([*requests, *self._roles.report()])
        except Exception as error:  # the test may have killed the server, or replaced sockets
            return f"The requests cannot be listed: {error}"

    def _reset_rehearsal(self) -> None:
        """Remove faults and holds, and begin a new list of requests. Unused faults still fail the test."""
        for fault in tuple(self._faults):
            fault.remove()
        self._remove_other_faults()
        _forget_cached()
        self._start = self._counts[POSITION]

    def _finish_faults(self) -> str:
        """End faults, holds and policies with their test. Returns the reasons for which faults fail it."""
        self._roles.end_test()
        complaints = []
        while self._faults:
            with contextlib.suppress(RuntimeError):  # the test may have killed the server
                complaints.append(self._faults.pop(0)._finish())
        with contextlib.suppress(RuntimeError):
            self._remove_other_faults()
        return "\n".join(filter(None, complaints))

    def _remove_other_faults(self) -> None:
        """Remove the faults that other clients of the admin API have created."""
        if self._counts[FAULTS]:
            for fault in self._admin("GET", "rehearsal", "faults")["faults"]:
                self._admin("DELETE", "rehearsal", "faults", fault["id"])

    def _rehearse(
        self, method: str, *path: str, content: Any = None, **query: str | int | None
    ) -> dict[str, Any]:
        """Make a call of the admin API that needs a server for tests."""
        if self._obstacle:
            raise RuntimeError(
                "policy, permissions, fail, hold, requests and age need a test server: remove the setting "
                f"{self._obstacle}"
            )
        return self._admin(method, *path, content=content, **query)

    @abstractmethod
    def _admin(
        self, method: str, *path: str, content: Any = None, **query: str | int | None
    ) -> dict[str, Any]:
        """Call the admin API. Raises ValueError for bad arguments, and RuntimeError."""

    @abstractmethod
    async def _await_admin(self, *path: str, **query: str | int) -> dict[str, Any]:
        """Send a GET to the admin API without blocking the event loop."""


def _forget_cached() -> None:
    """Empty the caches of the data libraries, if they are redirected."""
    if redirection := sys.modules.get("bleepstore_testing.server.redirection.redirections"):
        redirection.forget_cached()


def _check_json(members: Mapping[str, Any]) -> None:
    """Check that all arguments can be sent as JSON. The server checks the rest. Raises ValueError."""
    for name, value in members.items():
        try:
            json.dumps(value, allow_nan=False)
        except (TypeError, ValueError):
            raise ValueError(f"{name} cannot be {value!r}: use a string or a number.") from None


def obstacle_in(settings: Mapping[str, Any]) -> str:
    """The setting that rules out a server for tests, or ``""``."""

    def value(path: str) -> Any:
        node: Any = settings
        for name in path.split("."):
            node = node.get(name) if isinstance(node, Mapping) else None
        return node

    disabled = value("plugins.disabled") or ()
    names = disabled.split(",") if isinstance(disabled, str) else disabled
    if any(str(name).strip().rpartition(":")[2] == "rehearsal" for name in names):
        return "plugins.disabled"
    if value("server.for_tests") is not None:  # the server checks whether the other settings allow it
        is_set = str(value("server.for_tests")).lower() in ("true", "yes", "on", "1")
        return "" if is_set else "server.for_tests"
    needed = {"server.workers": "1", "storage.backend": "local", "metadata.engine": "sqlite"}
    for path, wanted in (needed | {"metadata.sqlite.path": None}).items():
        if value(path) is not None and str(value(path)) != wanted:
            return path
    return ""
