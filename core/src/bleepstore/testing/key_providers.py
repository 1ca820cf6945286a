"""The conformance kit of key providers.

The author of a provider writes a class with two fixtures and inherits all tests::

    from bleepstore.testing.key_providers import KeyProviderKit, ProviderFactory

    class TestSafe(KeyProviderKit):
        @pytest.fixture
        def keys(self, safe: Safe) -> tuple[str, str]:
            return safe.create_key(), safe.create_key()

        @pytest.fixture
        def make_provider(self, safe: Safe) -> ProviderFactory:
            return lambda: SafeProvider(SafeSettings(url=safe.url))

A third fixture, ``outage``, enables the test of a service that does not answer.

Needs pytest, and anyio's pytest plugin, which comes with the core.
"""

from bleepstore_testing.kits.key_providers import KeyProviderKit, Outage, ProviderFactory

__all__ = ["KeyProviderKit", "Outage", "ProviderFactory"]
