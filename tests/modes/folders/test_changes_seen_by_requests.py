"""Requests see the changes of other programs without a scan."""

import hashlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.access.iam.guarded_scene import add_user
from tests.modes.folders.folder_server import new_folder, write
from tests.modes.folders.unscanned import row_keys, server  # noqa: F401 - a fixture
from tests.support.accounts import SECOND
from tests.support.expectations import fetch
from tests.support.iam_policies import allow, deny, policy
from tests.support.wire.signed_wire import Unsigned, Wire

# ruff: noqa: F811 - the tests use the imported fixture


def etag(content):
    return f'"{hashlib.md5(content, usedforsecurity=False).hexdigest()}"'


@pytest.mark.parametrize("method", ["GET", "HEAD"])
def test_read_sees_new_changed_and_removed_file(server, folder, method):
    wire = Wire(server)
    target = f"/{folder.name}/a/b.txt"
    assert wire.ask(method, target).status == 404
    for content in (b"new", b"changed"):
        write(folder / "a/b.txt", content)
        reply = wire.ask(method, target)
        assert reply.status == 200
        assert reply.headers["etag"] == etag(content)
        assert reply.body == (content if method == "GET" else b"")
    write(folder / "a/b.txt", b"changed again")
    assert wire.ask(method, target, If_None_Match=etag(b"changed")).status == 200
    (folder / "a/b.txt").unlink()
    assert wire.ask(method, target).status == 404
    assert row_keys(server, folder) == []


@pytest.mark.parametrize("query", ["tagging", "acl", "attributes", "versionId=null"])
def test_subresource_sees_new_and_removed_file(server, folder, query):
    def status():
        return Wire(server).ask("GET", f"/{folder.name}/a?{query}", x_amz_object_attributes="ETag").status

    write(folder / "a")
    assert status() == 200
    (folder / "a").unlink()
    assert status() == 404


def test_copy_sees_new_changed_and_removed_source(server, folder):
    source = new_folder(server)

    def copy():
        return Wire(server).ask("PUT", f"/{folder.name}/copy", x_amz_copy_source=f"{source.name}/a+b").status

    for content in (b"new", b"changed"):
        write(source / "a+b", content)
        assert copy() == 200
        assert (folder / "copy").read_bytes() == content
    (source / "a+b").unlink()
    assert copy() == 404


@pytest.mark.full
def test_presigned_url_reads_file_without_row(server, folder):
    write(folder / "a", b"new")
    url = server.s3.generate_presigned_url("get_object", {"Bucket": folder.name, "Key": "a"})
    assert fetch(url).body == b"new"


@pytest.mark.full
def test_concurrent_reads_of_new_file_all_succeed(server, folder):
    write(folder / "a", b"new")
    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(Wire(server).read, [f"/{folder.name}/a"] * 8)) == {b"new"}


def test_deletes_remove_files_without_rows(server, folder):
    for name in "abc":
        write(folder / name)
    server.s3.delete_object(Bucket=folder.name, Key="a")
    reply = server.s3.delete_objects(Bucket=folder.name, Delete={"Objects": [{"Key": "b"}, {"Key": "none"}]})
    assert "Errors" not in reply
    assert [path.name for path in folder.glob("[!.]*")] == ["c"]
    assert row_keys(server, folder) == []


@pytest.mark.parametrize(("method", "body"), [("PUT", b"ours"), ("DELETE", None)])
def test_if_match_is_decided_by_file(server, folder, method, body):
    def status(name, content):
        return Wire(server).ask(method, f"/{folder.name}/{name}", body, If_Match=etag(content)).status

    assert status(write(folder / "matching", b"new").name, b"new") in (200, 204)
    assert status(write(folder / "a", b"new").name, b"other") == 412
    assert status(write(folder / "a", b"changed").name, b"new") == 412
    assert (folder / "a").read_bytes() == b"changed"
    (folder / "a").unlink()
    assert status("a", b"changed") == 404


def test_if_none_match_is_decided_by_file(server, folder):
    def status():
        return Wire(server).ask("PUT", f"/{folder.name}/a", b"ours", If_None_Match="*").status

    write(folder / "a", b"theirs")
    assert status() == 412
    assert (folder / "a").read_bytes() == b"theirs"
    (folder / "a").unlink()
    assert status() == 200
    assert (folder / "a").read_bytes() == b"ours"


def test_caller_without_rights_learns_nothing_and_creates_no_row(server, folder):
    write(folder / "there")
    _, writer = add_user(server, allow("s3:*"), deny(["s3:Get*", "s3:List*", "s3:Delete*"]))
    for wire in (Unsigned(server), Wire(server, SECOND), Wire(server, writer)):
        for method, query in (("GET", ""), ("HEAD", ""), ("GET", "?tagging"), ("DELETE", ""), ("COPY", "")):
            bodies = set()
            for key in ("there", "never"):
                path = f"/{folder.name}/{key}"
                if method == "COPY":
                    reply = wire.ask("PUT", f"/{folder.name}/copy", x_amz_copy_source=path)
                else:
                    reply = wire.ask(method, path + query)
                assert reply.status == 403
                bodies.add(reply.body.partition(b"<RequestId>")[0].replace(key.encode(), b""))
            assert len(bodies) == 1
    assert row_keys(server, folder) == []


def test_caller_who_may_only_list_gets_403_for_file_without_row(server, folder):
    write(folder / "there")
    wire = Wire(server, add_user(server, allow("s3:ListBucket"))[1])
    assert [wire.ask("GET", f"/{folder.name}/{key}").status for key in ("there", "never")] == [403, 404]
    assert row_keys(server, folder) == []


def test_public_policy_lets_anonymous_caller_read_file_without_row(server, folder):
    public = {**allow("s3:GetObject", f"{folder.name}/public/*"), "Principal": "*"}
    server.s3.put_bucket_policy(Bucket=folder.name, Policy=policy(public))
    for name in ("public/a b", "private/a"):
        write(folder / name)
    paths = ("public/a+b", "private/a")
    assert [Unsigned(server).ask("GET", f"/{folder.name}/{path}").status for path in paths] == [200, 403]
    assert row_keys(server, folder) == ["public/a b"]


def test_anonymous_read_prefers_the_file_with_a_plus_while_it_exists(server, folder):
    public = {**allow("s3:GetObject", f"{folder.name}/*"), "Principal": "*"}
    server.s3.put_bucket_policy(Bucket=folder.name, Policy=policy(public))
    for name in ("a b", "a+b"):
        write(folder / name, name.encode())
        assert Unsigned(server).ask("GET", f"/{folder.name}/a+b").body == name.encode()
    (folder / "a+b").unlink()
    assert Unsigned(server).ask("GET", f"/{folder.name}/a+b").body == b"a b"


@pytest.mark.parametrize(("method", "query"), [("GET", ""), ("HEAD", ""), ("GET", "?tagging")])
def test_removed_file_gives_404_only_to_caller_who_may_list(server, folder, method, query):
    for rights, status in ((["s3:Get*"], 403), (["s3:Get*", "s3:ListBucket"], 404)):
        wire = Wire(server, add_user(server, allow(rights))[1])
        write(folder / "a")
        assert wire.ask(method, f"/{folder.name}/a{query}").status == 200
        (folder / "a").unlink()
        assert wire.ask(method, f"/{folder.name}/a{query}").status == status


def test_policy_that_forbids_overwrites_protects_file_without_row(server, folder):
    overwrites = {**deny("s3:PutObject"), "Condition": {"Null": {"s3:if-none-match": "true"}}}
    wire = Wire(server, add_user(server, allow("s3:PutObject"), overwrites)[1])
    write(folder / "a", b"theirs")
    assert wire.ask("PUT", f"/{folder.name}/a", b"ours").status == 403
    assert wire.ask("PUT", f"/{folder.name}/a", b"ours", If_None_Match="*").status == 412
    assert (folder / "a").read_bytes() == b"theirs"
