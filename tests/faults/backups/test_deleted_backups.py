"""The drill of the manual brings back the backups that were deleted in a bucket with versioning."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.faults.backups.saved_store import FILES
from tests.faults.backups.target_kinds import kinds
from tests.support.repository import ROOT
from tests.support.shell import environment
from tests.support.waiting import PATIENCE


@pytest.mark.parametrize("service", kinds("bleepstore"), indirect=True)
def test_drill_removes_more_than_one_page_of_delete_markers(service, store):
    s3 = service.client
    bucket = {"Bucket": "offsite"}
    s3.create_bucket(**bucket)
    s3.put_bucket_versioning(**bucket, VersioningConfiguration={"Status": "Enabled"})
    service.receive(store).url = "s3://offsite/store"
    store.back_up()
    saved = [{"Key": entry["Key"]} for entry in s3.list_objects_v2(**bucket)["Contents"]]
    for objects in (saved, saved, [{"Key": f"store/blobs/00/{number:032}"} for number in range(1000)]):
        s3.delete_objects(**bucket, Delete={"Objects": objects})
    assert "versioning" in store.run("restore", store.folder / "new", store.url, status=2)

    page = (ROOT / "docs/operate/backup.md").read_text().partition("### Deleted backups")[2]
    drill = re.search(r"```sh\n(.*?)```", page, re.DOTALL)[1].replace("2026-01-31", "2020-01-31")
    variables = environment() | store.environ
    variables["PATH"] = f"{Path(sys.executable).parent}:{variables['PATH']}"
    done = subprocess.run(
        ["bash", "-ec", drill],
        cwd=store.folder,
        env=variables,
        capture_output=True,
        text=True,
        timeout=5 * PATIENCE,
    )
    assert "can be restored." in done.stdout, done.stdout + done.stderr
    assert "DeleteMarkers" not in s3.list_object_versions(**bucket)
    assert store.objects(store.restore()) == FILES
