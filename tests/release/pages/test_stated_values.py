"""Values in the manual that repeat the code or the results of a benchmark."""

import json
import re
from operator import attrgetter
from pkgutil import resolve_name

from bleepstore.settings import Settings

from tests.release.pages.manual_pages import ROOT

UNITS = {"": 1, "KiB": 1024, "MiB": 1024**2, "GiB": 1024**3, "TiB": 1024**4}
FIXED_LIMITS = {
    "size of one CopyObject or UploadPartCopy": "bleepstore.s3.copy_operations.MAX_COPY_BYTES",
    "parts of an object": "bleepstore.s3.upload.part.MAX_PARTS",
    "minimum size of a part, except the last": "bleepstore.s3.upload.complete.MIN_PART_BYTES",
    "bytes of a key, in UTF-8": "bleepstore.objects.name_rules.MAX_KEY_BYTES",
    "user metadata of an object, names and values": "bleepstore.http.object_headers.MAX_METADATA_BYTES",
    "tags of an object": "bleepstore.s3.tags.MAX_OBJECT_TAGS",
    "characters of a tag's key": "bleepstore.s3.tags.MAX_KEY_LENGTH",
    "characters of a tag's value": "bleepstore.s3.tags.MAX_VALUE_LENGTH",
    "annotations of a version": "bleepstore.metadata.object_annotations.MAX_ANNOTATIONS",
    "size of an annotation": "bleepstore.s3.object.annotation_operations.MAX_VALUE_BYTES",
    "tags of a bucket": "bleepstore.s3.tags.MAX_BUCKET_TAGS",
    "size of a bucket policy": "bleepstore.auth.policies.bucket_policy.MAX_DOCUMENT_BYTES",
    "grants of an ACL": "bleepstore.auth.policies.acl.MAX_GRANTS",
    "snapshots of a bucket": "bleepstore.metadata.bucket_copies.MAX_SNAPSHOTS",
    "snapshots and forks of a bucket that are being copied": "bleepstore.metadata.bucket_copies.MAX_RUNNING",
    "CORS rules": "bleepstore.s3.bucket.cors.MAX_RULES",
    "lifecycle rules": "bleepstore.xml.elements.MAX_ITEMS",
    "replication rules": "bleepstore_features.replication.checks.MAX_RULES",
    "notification rules": "bleepstore_features.notifications.checks.MAX_RULES",
    "routing rules of a website": "bleepstore_features.websites.checks.MAX_RULES",
    "inventory, analytics, metrics or tiering configurations, of each kind": (
        "bleepstore.s3.bucket.identified_configurations.MAX_CONFIGURATIONS"
    ),
    "keys of one DeleteObjects": "bleepstore.s3.object.delete.MAX_KEYS",
    "fields of a browser form, before the file": "bleepstore.http.forms.MAX_FIELD_BYTES",
    "seconds for which a presigned URL of Signature Version 4 is valid": (
        "bleepstore.auth.signatures.sigv4.WEEK"
    ),
    "requests that a server for tests remembers": "bleepstore_testing.rehearsal.request_log.CAPACITY",
    "faults and holds, on a server for tests": "bleepstore_testing.rehearsal.faults.fault_calls.MAX_FAULTS",
    "seconds for which a fault delays a request": (
        "bleepstore_testing.rehearsal.faults.fault_members.MAX_DELAY"
    ),
    "access keys of a user": "bleepstore.auth.iam_rules.MAX_ADDED_KEYS",
    "the same for AWS's CreateAccessKey": "bleepstore_iam.access_keys.MAX_ACCESS_KEYS",
    "characters of a session policy, without white space": "bleepstore_iam.sts.MAX_POLICY",
    "characters of a session token": "bleepstore.auth.users.session_tokens.MAX_TOKEN_LENGTH",
    "managed policies attached to a user or group": "bleepstore.auth.iam_rules.MAX_ATTACHED",
    "characters of a managed policy, without white space": ("bleepstore.auth.iam_rules.MAX_MANAGED_POLICY"),
    "versions of a managed policy": "bleepstore.auth.iam_rules.MAX_VERSIONS",
    "folders of a user's policies that the console lists": (
        "bleepstore_admin.calls.own_folder_calls.MAX_FOLDERS"
    ),
    "characters of all inline policies of a user or group": ("bleepstore.auth.iam_rules.MAX_INLINE_POLICIES"),
    "batch jobs of an account that have not ended": "bleepstore.metadata.job_records.MAX_OPEN_JOBS",
    "steps in which a server for tests ages a bucket": "bleepstore_testing.rehearsal.age_call.MAX_STEPS",
    "days of a restored copy, on a server for tests": (
        "bleepstore_testing.rehearsal.cold.restore_object.MAX_DAYS"
    ),
}
"""The constants of the rows in ``docs/reference/limits.md`` that name no setting."""


def test_page_of_limits_has_the_values_of_the_code():
    page = (ROOT / "docs/reference/limits.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| (.+?) \| ([\d,.]+) ?(\w*) \|(?: `(.+)` \|| \|)?$", page, re.MULTILINE)
    assert len(rows) == len(re.findall(r"^\| (?!what )", page, re.MULTILINE))
    assert {what for what, _, _, setting in rows if not setting} == set(FIXED_LIMITS)
    for what, number, unit, setting in rows:
        value = attrgetter(setting)(Settings()) if setting else resolve_name(FIXED_LIMITS[what])
        assert round(value / UNITS[unit], 1) == float(number.replace(",", "")), what


def readme_table(heading: str) -> list[list[str]]:
    """The cells of the table in a section of the README, without its head."""
    text = (ROOT / "README.md").read_text(encoding="utf-8")
    section = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return [row.split(" | ") for row in re.findall(r"^\| (.+) \|$", section, re.MULTILINE)[1:]]


def test_readme_has_the_figures_of_the_benchmarks():
    files = [path for path in ROOT.glob("docs/benchmarks/*.json") if path.stem in ("sdk", "large")]
    results = [figure for path in files for figure in json.loads(path.read_text(encoding="utf-8"))["figures"]]
    figures = {(figure["case"], figure["server"]): figure for figure in results}
    rows = readme_table("Performance")
    assert rows
    for case, *cells in rows:
        assert (case, "bleepstore") in figures
        for server, cell in zip(("bleepstore", "minio", "seaweedfs"), cells, strict=True):
            if (case, server) not in figures:
                assert cell == "not measured", (case, server)
                continue
            value, unit = figures[case, server]["value"], figures[case, server]["unit"]
            number = f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
            assert cell.replace(" ", "") == number + unit, (case, server)
