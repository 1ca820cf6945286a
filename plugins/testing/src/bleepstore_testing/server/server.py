"""An S3 server for tests. It runs in its own process and keeps its data in a temporary directory."""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, closing, contextmanager
from functools import cached_property
from importlib import import_module
from os.path import lexists
from pathlib import Path

# These names stay real if a test patches their modules. The server deletes the folder from mkdtemp.
from shutil import rmtree
from subprocess import PIPE, Popen
from tempfile import mkdtemp
from time import sleep
from types import TracebackType
from typing import TYPE_CHECKING, Any, Self

from bleepstore_testing.server._real_files import real_files
from bleepstore_testing.server.rehearsing import POSITION, Rehearsing, obstacle_in

if TYPE_CHECKING:
    from bleepstore_testing.server.events import Events
    from bleepstore_testing.server.own_requests import OwnClient

SETTINGS = "settings.yaml"
"""The file with the settings, in the temporary directory. It exists only with settings."""
COUNTS = "counts"
"""The file of ``server_process.shared_counts``, in the temporary directory."""
WITH_OBJECTS = "with-objects"
"""Query parameter of DeleteBucket that only the test server supports (``server_process.emptying``)."""
RECORDED_EVENTS = "recorded-events"
"""Query parameter of ListBuckets that only the test server supports (``server_process.event_recording``)."""
_INITIAL_STATE = "initial-state"
"""Query parameter of ListBuckets that only the test server supports (``server_process.initial_state``)."""
_DECLARE = "declare"
"""Query parameter of ListBuckets (``server_process.declaring``), and the file with its arguments."""
_MOCK = "mock"
"""The last argument of ``server_process.process`` for the server of ``mock_s3``."""
_LAUNCHER = str(Path(__file__).parents[1] / "server_process" / "_launcher.py")
_POLL_INTERVAL = 0.1
"""Seconds between two questions whether a large fork is finished."""
_REMOVAL_PAUSES = (0, 0.01, 0.05, 0.2, 0.5, 1)
"""Seconds before each attempt to delete the temporary directory."""


class Server(Rehearsing):
    """Runs an empty S3 server on this machine during a block: ``with Server() as s3:``.

    The server answers writes without waiting for the disk. It logs warnings and errors to standard error.
    """

    endpoint: str
    """``http://127.0.0.1:PORT``. It has ``server.port`` if no other test server has that, or a free port."""
    access_key = "test"
    secret_key = "test"  # noqa: S105 - the server has only test data
    region = "us-east-1"
    _purpose = ""

    def __init__(
        self, settings: Mapping[str, Any] | None = None, *, files: str | os.PathLike[str] | None = None
    ) -> None:
        """Configure a server without starting it.

        ``settings`` has the form of a configuration file, for example ``{"lifecycle": {"day": "1s"}}``.

        With settings, the server also loads the installed plugins and takes longer to start.
        ``files`` is a folder to serve read-only: each folder in it is a bucket, unless the setting
        ``storage.files.as_bucket`` makes it one bucket.
        """
        given = _with_folder(dict(settings or {}), files)
        self._serves_folder = (given.get("storage") or {}).get("backend") == "files"
        super().__init__(obstacle_in(given))
        self._kept: set[str] = set()
        self._config: str | None = None
        """The path of the applied configuration file."""
        self._declared_buckets: set[str] = set()
        self._declared_keys: dict[str, list[str]] = {}
        for_tests = {} if self._obstacle else {"for_tests": True}
        auth, server = (given.get(name) or {} for name in ("auth", "server"))
        self.access_key = auth.get("access_key", self.access_key)
        self.secret_key = auth.get("secret_key", self.secret_key)
        self.region = server.get("region", self.region)
        self._settings = given and {
            **given,
            "auth": {"access_key": self.access_key, "secret_key": self.secret_key, **auth},
            "server": {"workers": 1, **server, **for_tests},
            "metadata": {"durability": "relaxed", **(given.get("metadata") or {})},
        }

    @classmethod
    def _for_mock(cls) -> Self:
        """A server without settings, except for ``server.lenient`` and ``storage.cold_classes: archive``."""
        server = cls()
        server._purpose = _MOCK
        return server

    def __enter__(self) -> Self:
        """Start the server and wait until it answers. Raises RuntimeError if it cannot start."""
        with real_files():
            self._launch()
        return self

    def _launch(self) -> None:
        from pathlib import Path  # the global one is fake if this module was imported under pyfakefs

        from bleepstore.interprocess import system

        if self._serves_folder and (refusal := system.not_on_windows("served folders")):
            raise RuntimeError(f"the S3 server could not start: {refusal}")
        self._folder = mkdtemp(prefix="bleepstore-")
        if self._settings:
            text = json.dumps(self._settings, indent=1, default=str)
            Path(self._folder, SETTINGS).write_text(text, encoding="utf-8")
        arguments = self._folder, self.access_key, self.secret_key, self._purpose
        self._process = Popen(  # noqa: S603 - this Python
            [sys.executable, "-P", _LAUNCHER, *arguments],
            stdin=PIPE,
            stdout=PIPE,
            **system.own_python(),  # Ctrl-C ends the tests, which then end the server
        )
        import_module("bleepstore_testing.server.own_requests")  # while the server starts
        assert self._process.stdout is not None
        port = self._process.stdout.readline().decode(errors="replace").strip()
        if not port.isdigit():
            self.__exit__(None, None, None)
            raise RuntimeError(
                f"the S3 server could not start: {port or 'see its message on standard error'}"
            )
        self.endpoint = f"http://127.0.0.1:{port}"
        self._begin_rehearsal(Path(self._folder, COUNTS))
        try:
            while self._serves_folder and self._is_scanning(int(port)):
                pass  # the server delays its reply while the scan runs
        except BaseException:
            self._stop()
            raise

    def _is_scanning(self, port: int) -> bool:
        """Whether the first scan is running. Raises RuntimeError if the server has another obstacle."""
        from http.client import HTTPConnection

        try:
            with closing(HTTPConnection("127.0.0.1", port)) as connection:
                connection.request("GET", "/_bleepstore/health/ready")
                reason = json.load(connection.getresponse()).get("reason", "")
        except OSError as error:
            reason = str(error)
        if reason and "first scan" not in reason:
            raise RuntimeError(f"the S3 server could not start: {reason}")
        return bool(reason)

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Kill the server and delete its data. Raises AssertionError for a fault that matched no request."""
        __tracebackhide__ = True
        try:
            complaints = self._finish_faults() if self._faults else ""
        finally:
            self._stop()
        if complaints and error is None:
            raise AssertionError(complaints)

    def _stop(self) -> None:
        self._end_rehearsal()
        if client := vars(self).pop("_client", None):
            client.close()
        with real_files():
            self._process.kill()
            self._process.communicate()
            _remove_folder(self._folder)

    def environment(self, user: str | None = None) -> Environment:
        """Variables with which SDKs and the AWS CLI find the server and its keys.

        ``user``: the name of a user in the test's configuration file, whose keys replace the root
        credentials. Raises ValueError if the file has no such user.
        """
        if user is not None and user not in self._declared_keys:
            names = ", ".join(self._declared_keys) or "none"
            raise ValueError(f"no configuration file of this test has the user {user!r}; its users: {names}")
        root_keys = self.access_key, self.secret_key
        access_key, secret_key = root_keys if user is None else self._declared_keys[user]
        of_other_keys = os.environ.keys() & {"AWS_SECURITY_TOKEN", "AWS_CREDENTIAL_EXPIRATION"}
        return Environment(
            dict.fromkeys(of_other_keys, ""),
            AWS_ENDPOINT_URL=self.endpoint,
            AWS_ENDPOINT_URL_S3=self.endpoint,
            AWS_ACCESS_KEY_ID=access_key,
            AWS_SECRET_ACCESS_KEY=secret_key,
            AWS_SESSION_TOKEN="",
            AWS_REGION=self.region,
            AWS_DEFAULT_REGION=self.region,
        )

    def redirect(self) -> AbstractContextManager[None]:
        """Send the S3 requests of botocore and the data libraries to this server during a ``with`` block.

        Unlike :meth:`environment`, it also applies to existing clients, and to those of botocore that have
        their own endpoint. Raises RuntimeError for an unknown version of botocore.
        """
        from bleepstore_testing.server.redirection.redirections import redirected

        return redirected(self)

    def create_bucket(self, name: str) -> None:
        """Create an empty bucket. Raises RuntimeError."""
        self._refuse_for_folder(f"create the bucket {name}")
        location = f"<LocationConstraint>{self.region}</LocationConstraint>"
        body = f"<CreateBucketConfiguration>{location}</CreateBucketConfiguration>".encode()
        self._request("PUT", name, body=b"" if self.region == "us-east-1" else body)

    def fork_bucket(self, source: str, name: str) -> None:
        """Create the bucket ``name`` with the objects of ``source``. No data is copied.

        Raises ValueError if ``source`` does not exist or ``name`` is not valid, and RuntimeError.
        """
        self._refuse_for_folder(f"fork the bucket {source}")
        try:
            fork = self._admin("POST", "buckets", source, "forks", content={"name": name, "snapshot": None})
        except ValueError as error:
            raise ValueError(f"cannot fork the bucket {source}: {error}") from None
        while fork["state"] != "ready":
            sleep(_POLL_INTERVAL)
            fork = self._admin("GET", "buckets", source, "forks", name)

    def keep_bucket(self, name: str) -> None:
        """Let ``reset()`` keep a bucket, until it is deleted by :meth:`delete_bucket`.

        ``reset(initial=True)`` still deletes it.
        """
        self._kept.add(name)

    def delete_bucket(self, name: str) -> None:
        """Delete a bucket with its versions, delete markers, locked objects, uploads and snapshots.

        If the bucket does not exist, nothing happens. Raises RuntimeError.
        """
        self._refuse_for_folder(f"delete the bucket {name}")
        self._kept.discard(name)
        try:
            self._request("DELETE", name, {WITH_OBJECTS: ""})
        except RuntimeError:  # the bucket policy may deny it
            self._request("DELETE", name, {"policy": ""})
            self._request("DELETE", name, {WITH_OBJECTS: ""})

    def _refuse_for_folder(self, action: str) -> None:
        if self._serves_folder:
            raise RuntimeError(f"cannot {action}: this server serves a folder read-only; start a second one")

    def recorded_events(self, bucket: str, after: int | str, wait: float) -> list[dict[str, Any]]:
        """The events after a position, each with ``seq`` and ``record``. Prefer :meth:`events`."""
        return list(self._read_events(bucket, after, wait, None)["events"])

    def events(self, bucket: str, arn: str | None = None) -> Events:
        """The events of a bucket since it was first watched, or since it first got notification rules.

        ``arn``: only the events that its rules send to the target with this ARN or name. Raises ValueError if
        no rule has named it, and RuntimeError if the bucket does not exist.
        """
        from bleepstore_testing.server.events import Events

        return Events(self, bucket, arn, after=0)

    def _read_events(self, bucket: str, after: int | str, wait: float, arn: str | None) -> dict[str, Any]:
        query = {RECORDED_EVENTS: str(after), "bucket": bucket, "wait": f"{wait:g}"}
        reply = dict(json.loads(self._request("GET", "", query if arn is None else {**query, "arn": arn})))
        if "unknown" in reply:
            raise ValueError(reply["unknown"])
        return reply

    def reset(self, *, initial: bool = False) -> None:
        """Remove all faults and holds, delete all buckets, and begin a new list of ``requests()``.

        ``initial``: return to the state of a new server. This also removes users and the buckets of other
        accounts, and then applies the settings again. Raises RuntimeError if this is not a server for tests.
        The buckets of a served folder stay. Without ``initial``, so do those of :meth:`keep_bucket`.
        A block of ``policy()`` or ``permissions()`` stays in effect.
        """
        if initial and self._obstacle:
            raise RuntimeError(
                f"reset(initial=True) needs a test server: remove the setting {self._obstacle}"
            )
        self._reset_rehearsal()
        if initial:
            self._request("GET", "", {_INITIAL_STATE: ""})
            self._kept.clear()
            self._start = self._counts[POSITION]
            return
        for name in () if self._serves_folder else self._bucket_names():
            if name not in self._kept:
                self.delete_bucket(name)

    def _bucket_names(self) -> list[str]:
        return re.findall("<Name>(.+?)</Name>", self._request("GET", ""))

    def _declare(self, path: str | None) -> None:
        """Reset the server, delete its users, and apply a configuration file, or none.

        Raises ValueError for a mistake in the file, and RuntimeError if this is not a server for tests.
        """
        from bleepstore_testing.server.config_files import write_arguments

        __tracebackhide__ = True
        if self._obstacle:
            raise RuntimeError(f"{path} needs a test server: remove the setting {self._obstacle}")
        self.reset()
        write_arguments(path, f"{self._folder}/{_DECLARE}")
        reply = json.loads(self._request("GET", "", {_DECLARE: "true"}))
        self._config = None if "error" in reply else path
        self._declared_buckets = set(reply.get("buckets", ()))
        self._declared_keys = reply.get("keys", {})
        if "error" in reply:
            self.reset()  # the file may have been applied in part
            raise ValueError(reply["error"])

    @cached_property
    def _client(self) -> OwnClient:
        from bleepstore_testing.server.own_requests import OwnClient

        return OwnClient(self.endpoint, self.access_key, self.secret_key, self.region)

    def _admin(
        self, method: str, *path: str, content: Any = None, **query: str | int | None
    ) -> dict[str, Any]:
        with _admin_errors():
            return self._client.admin(method, *path, content=content, **query)

    async def _await_admin(self, *path: str, **query: str | int) -> dict[str, Any]:
        with _admin_errors():
            return await self._client.await_admin(*path, **query)

    def _request(
        self, method: str, bucket: str, query: Mapping[str, str] | None = None, body: bytes = b""
    ) -> str:
        """Return the body of the response. For DELETE, a 404 is not an error."""
        from bleepstore.client.transport import ClientError

        try:
            return self._client.request(method, f"/{bucket}", query, body).decode()
        except ClientError as error:
            if error.status == 404 and method == "DELETE":
                return ""
            raise RuntimeError(f"{method} /{bucket}: {error.status} {error}") from None


def _remove_folder(folder: str) -> None:
    """Remove a folder, with several attempts.

    Windows cannot delete a file that is still open, for example in a virus scanner.
    """
    for pause in _REMOVAL_PAUSES:
        sleep(pause)
        rmtree(folder, ignore_errors=True)  # a server that could not start has removed it already
        if not lexists(folder):
            return


def _with_folder(settings: dict[str, Any], files: str | os.PathLike[str] | None) -> dict[str, Any]:
    """The settings with ``files`` as their storage. A folder is always read-only. Raises ValueError."""
    storage = dict(settings.get("storage") or {})
    section = dict(storage.get("files") or {})
    if files is not None:
        if storage.setdefault("backend", "files") != "files" or "path" in section:
            raise ValueError(
                "the settings already configure storage: remove that section or the files argument"
            )
        section["path"] = files
    if not section:
        return settings
    if section.setdefault("read_only", True) is not True:
        raise ValueError("storage.files.read_only: a test server never changes a folder: remove it")
    # A relative path in the file of the settings would start at the temporary directory.
    if (path := os.fspath(section.get("path", ""))) and not path.startswith("${"):
        section["path"] = Path(path).expanduser().absolute()
    return settings | {"storage": storage | {"files": section}}


@contextmanager
def _admin_errors() -> Iterator[None]:
    """Turn the errors of the admin API into ValueError for bad arguments, and RuntimeError."""
    from bleepstore.client.transport import ClientError

    try:
        yield
    except ClientError as error:
        is_bad_argument = error.status == 400 or error.code == "NoSuchBucket"
        raise (ValueError(error.message) if is_bad_argument else RuntimeError(str(error))) from None


class Environment(dict[str, str]):
    """Environment variables for ``subprocess``. A ``with`` statement also sets them in this process."""

    def __enter__(self) -> Self:
        """Set the variables, and reset the default session of boto3, which keeps the keys it has found."""
        from unittest.mock import patch  # the process of the server does not need it and would start later

        self._patch = patch.dict(os.environ, self)
        self._patch.start()
        self._session = _replace_default_session(None)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Restore the earlier values and the earlier session."""
        self._patch.stop()
        _replace_default_session(self._session)


def _replace_default_session(session: object) -> object:
    """Set boto3's default session, and return the earlier one. If boto3 is not imported, there is none."""
    names = getattr(sys.modules.get("boto3"), "__dict__", {})
    earlier = names.get("DEFAULT_SESSION")
    names["DEFAULT_SESSION"] = session
    return earlier
