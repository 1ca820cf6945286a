"""The design of the project requires these paths, so a cleanup must neither delete nor rename them."""

import pytest

from tests.support.repository import ROOT

FOLDERS = (
    "core",
    "plugins/backend-local",
    "plugins/backend-aws",
    "plugins/backend-gcp",
    "plugins/backend-azure",
    "plugins/metadata-raft",
)
FILES = (
    "pyproject.toml",
    "schemas/s3-api.openapi.yaml",
    "schemas/admin-api.openapi.yaml",
    "specs/s3-bucket-operations.md",
    "specs/s3-object-operations.md",
    "specs/s3-multipart-upload.md",
    "specs/s3-authentication.md",
    "specs/s3-error-responses.md",
    "specs/s3-common-headers.md",
    "specs/storage-backends.md",
    "specs/clustering.md",
    "specs/metadata-schema.md",
    "tests/e2e/conftest.py",
    "tests/e2e/requirements.txt",
    "tests/e2e/test_buckets.py",
    "tests/e2e/test_objects.py",
    "tests/e2e/test_multipart.py",
    "tests/e2e/test_presigned.py",
    "tests/e2e/test_acl.py",
    "tests/e2e/test_errors.py",
    "tests/performance/bench_throughput.py",
    "tests/performance/bench_latency.py",
    "tests/performance/bench_multipart.py",
    "tests/performance/requirements.txt",
    "tests/smoke/smoke_test.sh",
)


@pytest.mark.parametrize("folder", FOLDERS)
def test_required_folder_has_a_project(folder: str) -> None:
    # Ignored files, such as bytecode, keep a folder alive after git has removed its content.
    assert (ROOT / folder / "pyproject.toml").is_file()


@pytest.mark.parametrize("file", FILES)
def test_required_file_exists(file: str) -> None:
    assert (ROOT / file).is_file()
