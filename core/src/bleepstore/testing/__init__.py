"""An S3 server for the tests of any project, and conformance kits for plugins.

:class:`Server` runs an S3 server during tests. ``bleepstore.pytest_plugin`` has fixtures for it. ``mock_aws``
sends all S3 requests of a test to such a server, with any test runner.

Most modules of this package are conformance kits, such as ``bleepstore.testing.storage``. The author of a
plugin writes a class with one fixture and inherits all tests. Only the kits import pytest.
"""

from importlib.util import find_spec

if not find_spec("bleepstore_testing"):
    raise ModuleNotFoundError(
        "bleepstore.testing needs bleepstore_testing, which this installation lacks: "
        "reinstall bleepstore-core",
        name="bleepstore_testing",
    )

from bleepstore_testing.mock.s3_mock import mock_aws, mock_s3
from bleepstore_testing.server.faults import Fault, Hold
from bleepstore_testing.server.recorded_requests import Request
from bleepstore_testing.server.server import Server

__all__ = ["Fault", "Hold", "Request", "Server", "mock_aws", "mock_s3"]
