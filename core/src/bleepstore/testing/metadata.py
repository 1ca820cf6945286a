"""The conformance kit of metadata engines: one class, one fixture, every test inherited.

Example::

    import pytest
    from bleepstore.testing.metadata import MetadataKit

    class TestMyEngine(MetadataKit):
        @pytest.fixture
        def make_engine(self, tmp_path):
            return lambda: MyEngine(tmp_path)

``make_engine`` returns a callable that makes an engine, not started, each time over *the same data*: the kit
calls it again to restart an engine. anyio's pytest plugin, which comes with the core, runs the tests on
asyncio.
"""

from bleepstore_testing.kits.metadata import MetadataKit, Store

__all__ = ["MetadataKit", "Store"]
