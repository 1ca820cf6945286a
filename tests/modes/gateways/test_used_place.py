"""A gateway with many buckets never presents a place or a folder that has objects as empty."""

import re
import shlex

import pytest
import yaml
from botocore.exceptions import ClientError

from tests.modes.gateways.used_buckets import (
    MARKER,
    in_each_cloud,
    keys_of,
    printed_command,
    refusal,
    status_code,
)
from tests.support.accounts import SECOND
from tests.support.commands import run
from tests.support.emulators import faulty_http
from tests.support.emulators.upstreams import BUCKET

pytestmark = pytest.mark.system

NODE = {
    "metadata": {"engine": "raft"},
    "cluster": {"bind_addr": "127.0.0.1:1", "peers": ["127.0.0.1:4"], "secret": "a-long-random-text"},
}


def printed_line(text, name):
    return yaml.safe_load(re.search(rf"`({name}: [^`]+)`", text)[1])


@in_each_cloud
def test_new_store_is_refused_until_the_printed_import_has_run(used):
    used.put("photos/a")
    gateway = used.gateway()
    gateway.workers = 2
    text = refusal(gateway)
    assert used.names() == {"photos/a"}
    assert not (gateway.data / "metadata.db").exists()

    run(*printed_command(text, "import"), environ=gateway.environ)
    assert keys_of(gateway.start(), "photos") == {"a"}


def test_printed_as_bucket_serves_the_objects(used):
    used.put("README")
    text = refusal(used.gateway())
    s3 = used.gateway(**printed_line(text, "as_bucket")).start().s3
    assert s3.get_object(Bucket=BUCKET, Key="README")["Body"].read() == b"theirs"


def test_printed_prefix_is_unused(used):
    used.put("bleepstore/photos/a")
    text = refusal(used.gateway())
    s3 = used.gateway(**printed_line(text, "prefix")).start().s3
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="a", Body=b"ours")
    assert used.get("bleepstore/photos/a") == b"theirs"
    assert used.get("bleepstore-2/photos/a") == b"ours"


def test_refusal_names_the_variable_if_the_prefix_comes_from_one(used):
    used.put("README")
    gateway = used.gateway()
    gateway.environ = {**gateway.environ, "BLEEPSTORE_STORAGE_AWS_PREFIX": used.prefix}
    assert f"`BLEEPSTORE_STORAGE_AWS_PREFIX={used.prefix}bleepstore`" in refusal(gateway)


def test_store_of_a_failed_first_start_counts_as_new(used):
    with faulty_http.faulty(used.endpoint) as proxy:
        proxy.arm(faulty_http.refused(403, "AccessDenied"), times=100, method="PUT")
        failed = used.gateway(endpoint_url=proxy.endpoint)
        refusal(failed)
    assert (failed.data / "metadata.db").exists()

    used.put("photos/a")
    assert "already has objects" in refusal(used.gateway())
    assert used.names() == {"photos/a"}


def test_first_start_of_a_node_is_refused_and_prints_an_import_for_one_node(used):
    used.put("photos/a")
    node = used.gateway()
    node.settings.update(NODE)
    text = refusal(node)
    assert used.names() == {"photos/a"}
    assert not (node.data / "metadata.db").exists()

    variable, _, *arguments = shlex.split(re.search(r"`(\w+=sqlite [^`]+)`", text)[1])
    run(*arguments, environ={**node.environ, **dict([variable.split("=")])})
    assert node.rows("SELECT count(*) FROM current") == [(1,)]
    assert MARKER in used.names()


@in_each_cloud
def test_create_bucket_refuses_a_used_folder_until_it_is_imported(used):
    gateway = used.gateway().start()
    used.put("invoices/2026.pdf")
    used.put("prepared/", b"")
    tenant = gateway.client(SECOND)

    with pytest.raises(ClientError, match=r"BucketAlreadyExists.*import --bucket invoices"):
        gateway.s3.create_bucket(Bucket="invoices")
    assert status_code(gateway.s3.put_object, Bucket="invoices", Key="2026.pdf") == 404
    assert status_code(tenant.create_bucket, Bucket="invoices") == 409
    assert status_code(tenant.create_bucket, Bucket="prepared") == 409
    assert status_code(tenant.create_bucket, Bucket="invoice") == 200
    assert status_code(gateway.s3.create_bucket, Bucket="prepared") == 200

    gateway.run("import", then=["--bucket", "invoices"])
    assert keys_of(gateway, "invoices") == {"2026.pdf"}


def test_declared_bucket_with_a_used_folder_stops_the_start_until_it_is_imported(used):
    gateway = used.gateway().start()
    gateway.stop()
    used.put("given/2026.pdf")
    gateway.settings["buckets"] = [f"{SECOND.access_key}/given"]

    run(*printed_command(refusal(gateway), "import"), environ=gateway.environ)
    tenant = gateway.start().client(SECOND)
    assert tenant.get_object(Bucket="given", Key="2026.pdf")["Body"].read() == b"theirs"


def test_import_from_a_source_does_not_replace_hidden_objects(used, tmp_path):
    used.put("photos/a")
    source = tmp_path / "source"
    (source / "photos").mkdir(parents=True)
    (source / "photos" / "a").write_bytes(b"ours")
    assert "import --bucket photos" in used.gateway().run("import", then=[source], status=2)
    assert used.get("photos/a") == b"theirs"
