"""Fixtures for all tests of this package."""

# ruff: noqa: F401
from core.tests.conftest import anyio_backend, distribution, empty_folder, run
from plugins.testing.tests.mock.server_fixture import mock_server
