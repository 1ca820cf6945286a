"""Features see the objects of a served bucket that have no row, and do not trust stale rows."""

import csv
import gzip
import json
import re

import httpx
import pytest

from tests.modes.folders.console_pages import signed_in
from tests.modes.gateways.foreign import Held
from tests.modes.gateways.used_buckets import ONCE, status_code
from tests.support import jobs
from tests.support.commands import run_command
from tests.support.emulators.upstreams import BUCKET
from tests.support.shell import environment
from tests.support.waiting import PATIENCE

PUBLIC = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject"}


@pytest.fixture
def server(used):
    return used.served(prelude=ONCE).start()  # the pruner would hide stale rows


def command(server, *words):
    arguments = ("--endpoint", server.url, "--config", server.configure())
    return run_command(*words, *arguments, env=environment()).stdout


def keys_with_rows(server):
    return {key.decode() for (key,) in server.rows("SELECT CAST(key AS BLOB) FROM current")}


def test_find_and_the_console_list_the_cloud_without_creating_rows(used, server):
    server.s3.put_object(Bucket=BUCKET, Key="docs/report-deleted.txt")
    used.remove("docs/report-deleted.txt")
    used.put("docs/Report-new.txt")
    used.put("docs/other.txt")

    found = command(server, "find", BUCKET, "report")
    with signed_in(server) as console:
        folder = console.get(f"/buckets/{BUCKET}", prefix="docs/")

    assert "Report-new.txt" in found
    assert "other.txt" not in found
    assert "report-deleted" not in found
    assert "Report-new.txt" in folder
    assert "report-deleted" not in folder
    assert keys_with_rows(server) <= {"docs/report-deleted.txt"}


def test_inventory_has_the_objects_of_the_cloud_and_no_acl_of_replaced_bytes(used, server):
    for key in ("data/public", "data/replaced", "data/deleted"):
        server.s3.put_object(Bucket=BUCKET, Key=key, Body=b"ours", ACL="public-read")
    used.put("data/new")
    used.put("data/replaced")
    used.remove("data/deleted")
    configuration = {
        "Id": "all",
        "IsEnabled": True,
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        "Filter": {"Prefix": "data/"},
        "OptionalFields": ["Size", "ObjectAccessControlList"],
        "Destination": {"S3BucketDestination": {"Bucket": jobs.arn(BUCKET), "Format": "CSV"}},
    }
    server.s3.put_bucket_inventory_configuration(
        Bucket=BUCKET, Id="all", InventoryConfiguration=configuration
    )

    command(server, "admin", "inventory", "run", BUCKET)

    (name,) = (name for name in used.names() if name.endswith(".csv.gz"))
    rows = csv.reader(gzip.decompress(used.get(name)).decode().splitlines())
    sizes, acls = {}, {}
    for _, key, size, acl in rows:
        sizes[key] = int(size)
        acls[key] = acl
    assert sizes == {"data/new": 6, "data/public": 4, "data/replaced": 6}
    assert acls["data/replaced"] == acls["data/new"]
    assert acls["data/public"] != acls["data/new"]
    assert "data/new" not in keys_with_rows(server)


def test_job_deletes_the_listed_objects_but_none_that_changed_after_the_listing(used, server):
    server.s3.put_object(Bucket=BUCKET, Key="changed-before.tmp", Body=b"ours")
    for key in ("changed-before.tmp", "changed-after.tmp", "new.tmp", "other.txt"):
        used.put(key)
    objects = jobs.generated(BUCKET, KeyNameConstraint={"MatchAnySuffix": [".tmp"]})
    control = jobs.deleting(server.jobs.control_client())
    job = server.jobs.create(
        jobs.DELETION, objects, control=control, Report=jobs.NO_REPORT, ConfirmationRequired=True
    )
    assert server.jobs.wait(job, "Suspended")["ProgressSummary"]["TotalNumberOfTasks"] == 3

    used.put("changed-after.tmp", b"newer")
    control.update_job_status(AccountId=jobs.ACCOUNT, JobId=job, RequestedJobStatus="Ready")
    server.jobs.wait(job)

    assert server.keys(BUCKET) == ["changed-after.tmp", "other.txt"]
    assert "other.txt" not in keys_with_rows(server)


def test_export_copies_the_present_objects_and_names_those_that_are_not_served(used, server, tmp_path):
    for key in ("replaced", "deleted"):
        server.s3.put_object(Bucket=BUCKET, Key=key, Body=b"ours")
    for key in ("new", "replaced", "a/./b"):
        used.put(key)
    used.remove("deleted")

    output = server.run("export", then=[tmp_path / "out", "--verify"], status=1)

    assert (tmp_path / "out" / BUCKET / "new").read_bytes() == b"theirs"
    assert (tmp_path / "out" / BUCKET / "replaced").read_bytes() == b"theirs"
    assert "a/./b" in output
    assert "deleted" not in output


def test_import_compares_with_the_cloud_and_not_with_rows(used, server, tmp_path):
    source = tmp_path / "source"
    source.mkdir()
    (source / "deleted").write_bytes(b"imported")
    server.run("import", then=[source, "--into", BUCKET])
    used.remove("deleted")
    used.put("new")
    (source / "new").write_bytes(b"imported")

    output = server.run("import", then=[source, "--into", BUCKET], status=1)

    assert used.get("deleted") == b"imported"
    assert used.get("new") == b"theirs"
    assert "--overwrite" in output


def test_website_asks_the_cloud_only_for_public_keys(used, server):
    website = {"IndexDocument": {"Suffix": "index.html"}, "ErrorDocument": {"Key": "site/404.html"}}
    server.s3.put_bucket_website(Bucket=BUCKET, WebsiteConfiguration=website)
    policy = {"Statement": [{**PUBLIC, "Resource": jobs.arn(f"{BUCKET}/site/*")}]}
    server.s3.put_bucket_policy(Bucket=BUCKET, Policy=json.dumps(policy))
    server.s3.put_object(Bucket=BUCKET, Key="site/moved", Body=b"old", WebsiteRedirectLocation="/")
    server.s3.put_object(Bucket=BUCKET, Key="site/gone/index.html")
    used.remove("site/gone/index.html")
    for key in ("site/docs/index.html", "site/404.html", "site/moved", "private/index.html"):
        used.put(key, key.encode())

    def visit(path):
        headers = {"host": f"{BUCKET}.s3-website.localhost"}
        reply = httpx.get(server.url + path, headers=headers, timeout=PATIENCE, trust_env=False)
        return reply.status_code, reply.headers.get("location", reply.text)

    assert visit("/site/docs") == (302, "/site/docs/")
    assert visit("/site/docs/") == (200, "site/docs/index.html")
    assert visit("/site/moved") == (200, "site/moved")
    assert visit("/site/gone") == (404, "site/404.html")
    assert visit("/site/gone/") == (404, "site/404.html")
    for path in ("/private", "/private/", "/missing", "/missing/"):
        assert visit(path) == (403, "site/404.html")
    assert "private/index.html" not in keys_with_rows(server)


def test_minio_extensions_see_objects_without_rows(used, server):
    used.cloud.put(f"{used.prefix}folder/a", Held(b"theirs", "image/png"))
    s3 = server.client()
    bodies = []

    def extend(request, **_):
        if request.method == "DELETE":
            request.headers["x-minio-force-delete"] = "true"
        else:
            request.url += "&metadata=true"

    s3.meta.events.register("before-sign.s3", extend)
    s3.meta.events.register(
        "before-parse.s3", lambda response_dict, **_: bodies.append(response_dict["body"])
    )

    assert status_code(s3.delete_object, Bucket=BUCKET, Key="folder") == 501
    s3.list_objects_v2(Bucket=BUCKET)
    assert re.search(rb"<UserMetadata>.*image/png", bodies[-1])
