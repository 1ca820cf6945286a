"""pytest fixtures for tests that need an S3 server."""

from importlib.util import find_spec

# pytest loads this module in every project, and must still start if the test tools were removed.
if find_spec("bleepstore_testing"):
    from bleepstore_testing.fixtures.pytest_plugin import *  # noqa: F403
