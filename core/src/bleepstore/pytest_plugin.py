"""pytest fixtures for tests that need an S3 server."""

from __future__ import annotations

from importlib.util import find_spec
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pytest

# pytest loads this module in every project, and must still start if the test tools were removed.
if TYPE_CHECKING or find_spec("bleepstore_testing"):
    from bleepstore_testing.fixtures.pytest_plugin import *  # noqa: F403
else:
    _OPTIONS = ("bleepstore_mock_aws", "bleepstore_redirect")

    def pytest_addoption(parser: pytest.Parser) -> None:
        """Accept the options, because pytest only warns of unknown ones."""
        for option in _OPTIONS:
            parser.addini(option, "needs bleepstore_testing", type="bool", default=False)

    def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
        """Run no code that expects a redirection, because its requests would reach the real S3."""
        import pytest

        for option in _OPTIONS:
            if early_config.getini(option):
                lack = "needs bleepstore_testing, which this installation lacks"
                raise pytest.UsageError(f"{option} {lack}: reinstall bleepstore-core")
