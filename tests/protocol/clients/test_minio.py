"""minio-py."""

from collections.abc import Callable

from tests.protocol.clients.operations import CONDITIONS, TREES, all_but


def test_minio_py(run_script: Callable[..., None]) -> None:
    operations = [
        *all_but(TREES, CONDITIONS),
        "compose",
        "files",
        "put of unknown length",
        "remove a bucket",
        "tags",
    ]
    run_script("arrow", "minio_client", operations, "minio-py")


def test_minio_py_with_temporary_credentials(run_script: Callable[..., None]) -> None:
    """Wire traps 194 and 199."""
    operations = [
        *("assume role without a role", "assume role for 7 days", "assume role with a policy"),
        *("session presigns URLs", "session signs a form", "assume role with a wrong secret"),
    ]
    run_script("arrow", "minio_sessions", operations, "minio-py")
