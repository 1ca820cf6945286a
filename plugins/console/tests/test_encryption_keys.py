"""The page of the encryption keys, and its calls."""

import json
import re
import socket
from collections import Counter

import pytest

from tests.support.accounts import Account
from tests.support.commands import run
from tests.support.encryption import MODES, encrypting_server, key_file
from tests.support.status_client import call

ONE_AT_A_TIME = """
from bleepstore_upkeep.keys import outdated_versions
outdated_versions.SECONDS = 0
"""


@pytest.fixture
def store(tmp_path):
    server = encrypting_server(tmp_path / "server", console={"enabled": True})
    yield server
    server.kill()
    assert "Traceback" not in server.log.read_text()


def words(console):
    reply = console.get("/encryption")
    assert reply.status_code == 200, reply.text
    return " ".join(re.sub(r"<[^>]*>", " ", reply.text.partition("<h1")[2]).split())


def counts(server):
    """The sum of all pages, and their number."""
    versions = Counter()
    after = {}
    pages = 0
    while after is not None:
        reply = call(server, "GET", "encryption", "outdated", **after)
        versions.update(reply["counts"])
        after = reply["after"]
        pages = pages + 1
    return +versions, pages


@pytest.mark.full
def test_page_follows_a_store_from_no_key_through_a_rotation(store, sign_in, tmp_path):
    s3 = store.start().s3
    s3.create_bucket(Bucket="vault")
    s3.put_object(Bucket="vault", Key="plain", Body=b"text")
    page = words(sign_in(of=store))
    assert "Root key not set" in page
    assert "bleepstore key create" in page
    assert call(store, "GET", "encryption")["data_keys"] == 0
    s3.put_object(Bucket="vault", Key="exposed", Body=b"text", **MODES["s3"])
    assert "stored next to them" in words(sign_in(of=store))

    file = key_file(tmp_path / "root.key")
    store.restart(encryption={"root_key_file": str(file)}).s3.put_object(Bucket="vault", Key="new", Body=b"x")
    console = sign_in(of=store)
    assert "Root key usable" in words(console)
    assert counts(store)[0] == {"current": 1, "earlier_key": 1, "to_encrypt": 1}
    assert "2 versions would be rewritten" in store.run("rekey", then=["--dry-run"])
    assert "bleepstore rekey DIR" in words(console)
    store.run("rekey")
    assert counts(store)[0] == {"current": 3}

    run("key", "add", file)
    page = words(console)
    assert "An earlier root key" in page
    assert "protects 2 data keys" in page
    store.run("key", "rotate")
    assert "An earlier root key" not in words(console)
    assert counts(store)[0] == {"earlier_key": 3}
    shown = console.get("/encryption").text + str(call(store, "GET", "encryption", check=1))
    assert [key for key in file.read_text().split() if key[:20] in shown] == []

    file.unlink()
    assert "Root key not usable" in words(console)


def test_key_provider_that_does_not_answer_is_reported_without_its_token(store, sign_in):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        transit = {"url": f"http://127.0.0.1:{closed.getsockname()[1]}", "token": "secret-token"}
        store.settings["encryption"] = {"kms": "transit", "root_kms_key": "root", "transit": transit}
        console = sign_in(of=store.start())
        page = words(console)
        assert "Root key not usable" in page
        assert "Start or unseal the key provider" in page
        assert "secret-token" not in console.get("/encryption").text


@pytest.mark.full
def test_count_in_parts_has_each_version_once(store, sign_in):
    store.prelude = ONE_AT_A_TIME
    s3 = store.start().s3
    for name in ("a-versions", "b-empty", "c-default"):
        s3.create_bucket(Bucket=name)
    s3.put_object(Bucket="a-versions", Key="ü &=", Body=b"null version")
    s3.put_bucket_versioning(Bucket="a-versions", VersioningConfiguration={"Status": "Enabled"})
    for mode in ("s3", "kms", "customer"):
        s3.put_object(Bucket="a-versions", Key="ü &=", Body=b"text", **MODES[mode])
    s3.delete_object(Bucket="a-versions", Key="ü &=")
    s3.put_object(Bucket="c-default", Key="key", Body=b"text")
    rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]}
    s3.put_bucket_encryption(Bucket="c-default", ServerSideEncryptionConfiguration=rules)
    versions, pages = counts(store)
    assert versions == {"plain": 1, "current": 2, "customer": 1, "to_encrypt": 1}
    assert pages > 6

    console = sign_in(of=store)
    assert "Continue counting" in words(console)
    assert console.post("/encryption/count").status_code == 303
    page = words(console)
    assert "newest key 2 " in page
    assert "Not encrypted yet 1 " in page
    assert "Staying unencrypted 1" in page
    assert "Continue counting" not in page


def test_pages_without_root_key_say_that_encryption_is_refused(store, sign_in):
    store.accounts = [Account("own-root", "own-root-secret")]
    store.start().s3.create_bucket(Bucket="vault")
    console = sign_in(store.accounts[0], of=store)

    assert "refused if they ask for SSE-S3 or SSE-KMS" in words(console)
    assert "refuses uploads that ask for SSE-S3 or SSE-KMS" in console.get("/buckets/vault/settings").text
    tab = console.get("/buckets/vault/settings/encryption").text
    assert "refuses requests for SSE-S3 or SSE-KMS" in tab
    assert "next to the objects" not in tab


def test_tab_with_default_credentials_says_that_keys_are_not_protected(store, sign_in):
    store.start().s3.create_bucket(Bucket="vault")
    tab = sign_in(of=store).get("/buckets/vault/settings/encryption").text
    assert "next to the objects" in tab
    assert "refuses" not in tab


def test_panel_of_public_object_with_sse_kms_rules_out_anonymous_clients(store, sign_in):
    store.start().s3.create_bucket(Bucket="vault")
    store.s3.put_object(Bucket="vault", Key="a", Body=b"text", ACL="public-read", **MODES["kms"])
    panel = sign_in(of=store).get("/buckets/vault", params={"object": "a"}).text
    assert "Anonymous clients cannot read it" in panel
    assert "may be public" not in panel


def test_panel_names_the_deny_of_decryption(store, sign_in):
    store.start().s3.create_bucket(Bucket="vault")
    store.s3.put_object(Bucket="vault", Key="a", Body=b"text", **MODES["kms"])
    statements = [
        {"Effect": "Allow", "Action": "s3:*", "Resource": "*"},
        {"Effect": "Deny", "Action": "kms:Decrypt", "Resource": "*"},
    ]
    policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
    iam = store.client(service="iam", https=False)
    iam.create_user(UserName="ann")
    iam.put_user_policy(UserName="ann", PolicyName="all", PolicyDocument=policy)
    key = iam.create_access_key(UserName="ann")["AccessKey"]

    console = sign_in(Account(key["AccessKeyId"], key["SecretAccessKey"]), of=store)
    panel = console.get("/buckets/vault", params={"object": "a"}).text
    assert "You may not read a." in panel
    assert "denies kms:Decrypt" in panel
