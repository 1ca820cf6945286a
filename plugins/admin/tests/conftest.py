from core.tests.conftest import anyio_backend, distribution, empty_folder, run  # noqa: F401 - fixtures
