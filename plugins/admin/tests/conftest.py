from core.tests.conftest import anyio_backend, distribution  # noqa: F401 - fixtures
