"""An S3 server for the tests of any project, and conformance kits for plugins and S3 servers.

:class:`Server` runs an S3 server during tests. ``bleepstore.pytest_plugin`` has fixtures for it. ``mock_s3``
sends all S3 requests of boto3 to such a server, with any test runner.

The conformance kits test the contracts of BleepStore. The author of a plugin writes a class with one fixture
and inherits all tests:

- ``bleepstore.testing.metadata`` tests a ``bleepstore.metadata.MetadataEngine``
- ``bleepstore.testing.storage`` tests a ``bleepstore.storage.StorageBackend``
- ``bleepstore.testing.s3`` tests any S3 server, with ``bleepstore conformance``

The kits import pytest. The server imports neither the kits nor pytest.
"""

from typing import TYPE_CHECKING

from bleepstore.testing.faults import Fault, Hold
from bleepstore.testing.recorded_requests import Request
from bleepstore.testing.server import Server

__all__ = ["Fault", "Hold", "Request", "Server", "mock_s3"]

if TYPE_CHECKING:
    from bleepstore.testing.s3_mock import mock_s3
else:

    def __getattr__(name: str) -> object:
        """Import ``mock_s3`` at its first use, because pytest imports this package in every project."""
        if name != "mock_s3":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from bleepstore.testing.s3_mock import mock_s3

        return mock_s3
