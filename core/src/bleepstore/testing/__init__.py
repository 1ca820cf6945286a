"""An S3 server for the tests of any project, and conformance kits for plugins and S3 servers.

:class:`Server` runs an S3 server during tests. ``bleepstore.pytest_plugin`` has fixtures for it. ``mock_aws``
sends all S3 requests of a test to such a server, with any test runner.

The conformance kits test the contracts of BleepStore. The author of a plugin writes a class with one fixture
and inherits all tests:

- ``bleepstore.testing.metadata`` tests a ``bleepstore.metadata.MetadataEngine``
- ``bleepstore.testing.storage`` tests a ``bleepstore.storage.StorageBackend``
- ``bleepstore.testing.s3`` tests any S3 server, with ``bleepstore conformance``

The kits import pytest. The server imports neither the kits nor pytest.
"""

import sys
from contextlib import suppress
from importlib import import_module
from typing import TYPE_CHECKING

from bleepstore.old_names import forwarding

# The code is in plugins/testing. All other files in this folder forward to it.
forwarding.import_target(__name__, "bleepstore_testing")

# pytest imports this package in every project, so only the use of a name reports a failed import. The early
# import lets the server keep the real functions that a test may patch later.
with suppress(Exception):
    from bleepstore.testing.faults import Fault, Hold
    from bleepstore.testing.recorded_requests import Request
    from bleepstore.testing.server import Server

__all__ = ["Fault", "Hold", "Request", "Server", "mock_aws", "mock_s3"]
_MODULES = {
    "Fault": "faults",
    "Hold": "faults",
    "Request": "recorded_requests",
    "Server": "server",
    "mock_aws": "s3_mock",
    "mock_s3": "s3_mock",
}

if TYPE_CHECKING:
    from bleepstore.testing.s3_mock import mock_aws, mock_s3
else:

    def __getattr__(name: str) -> object:
        """Import a mock or a module at its first use, or repeat an import that has failed."""
        if name not in _MODULES:
            return forwarding.submodule(sys.modules[__name__], name)
        return getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
