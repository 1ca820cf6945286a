"""The S3 tests in PyArrow's wheel. They start ``minio`` themselves, which is the image's script."""

import subprocess
from xml.etree import ElementTree

import pytest

from tests.features.from_minio.image_process import Container
from tests.protocol.clients.endpoint import TOOLS
from tests.support.emulators.aws import program
from tests.support.waiting import PATIENCE

pytestmark = [pytest.mark.system, pytest.mark.full]
ENVIRONMENT = TOOLS / "arrow-tests"
WITH_OTHER_HOSTS = (
    *("test_s3_real_aws", "test_s3_real_aws_region_selection", "test_resolve_s3_region"),
    *("test_s3fs_wrong_region", "test_s3_finalize", "test_s3_finalize_region_resolver"),
    *("test_concurrent_s3fs_init", "test_s3_options", "test_s3_proxy_options", "test_uwsgi_integration"),
)
"""These name AWS, a proxy or another server. Read the new tests before you raise the version of PyArrow."""
WITH_MC = {"test_s3fs_limited_permissions_create_bucket", "test_write_dataset_s3_put_only"}
MC = """\
#!/bin/sh
[ "$1" = --version ] && exec echo 'mc version RELEASE.2025-08-13T08-35-41Z'
exec '{}' "$@"
"""
"""The real ``mc`` of conda-forge calls its version DEVELOPMENT, and PyArrow would skip two tests."""


def test_s3_tests_of_pyarrow_pass(tmp_path):
    assert (ENVIRONMENT / ".installed").exists(), f"{ENVIRONMENT} is missing: `make client-environments`"
    container = Container(tmp_path, target="minio")
    report = tmp_path / "report.xml"
    container.path("/usr/bin/mc").write_text(MC.format(program("minio", "mc")))
    (tests,) = ENVIRONMENT.glob("lib/*/site-packages/pyarrow/tests")
    command = [
        *(ENVIRONMENT / "bin/python", "-m", "pytest", "-q", "-p", "no:cacheprovider"),
        # The tests share buckets, and pass only in this order.
        *(tests / name for name in ("test_dataset.py", "parquet", "test_fs.py")),
        *("--config-file=/dev/null", f"--rootdir={tests}", f"--confcutdir={tests.parent}"),
        *("--enable-s3", "-m", "s3", "-k", " and ".join(f"not {name}" for name in WITH_OTHER_HOSTS)),
        *(f"--basetemp={tmp_path}/pytest", f"--junit-xml={report}"),
    ]
    environ = {**container.environ, "AWS_EC2_METADATA_DISABLED": "true"}
    done = subprocess.run(command, env=environ, capture_output=True, text=True, timeout=10 * PATIENCE)
    assert done.returncode == 0, done.stdout[-20_000:] + done.stderr[-2000:]
    cases = list(ElementTree.parse(report).iter("testcase"))
    passed = [case.get("name") for case in cases if case.find("skipped") is None]
    reasons = {skip.get("message") for case in cases for skip in case.iter("skipped")}
    assert reasons == {"Not working with fsspec's s3fs"}, "PyArrow leaves out only these with every server"
    assert len(passed) == 87
    assert WITH_MC - set(passed) == set()
