"""Who may take, read, fork and delete. ``tests/access/iam/test_every_path.py`` has the denies for objects."""

import pytest

from tests.access.iam.guarded_scene import add_user, admin_call, set_rights
from tests.features.snapshots.snapshot_scene import error_of, fork, in_snapshot, new_name, take, try_fork
from tests.support.accounts import SECOND
from tests.support.iam_policies import allow, deny, policy
from tests.support.wire.signed_wire import Unsigned, Wire

OPERATIONS = {
    "bleepstore:CreateSnapshot": {"AddSnapshot", "CreateBucket"},
    "bleepstore:DeleteSnapshot": {"RemoveSnapshot", "DeleteBucket"},
    "bleepstore:ReadSnapshot": {"ListSnapshots", "GetSnapshot", "ListBuckets"},
}
READS = {"GetObject", "HeadObject", "ListObjects", "AddFork", "CreateFork"}
"""They need ``bleepstore:ReadSnapshot`` and rights of S3."""
EVERYTHING = READS.union(*OPERATIONS.values())


def allowed(server, bucket, account):
    """The requests for snapshots that succeed. All others must get 403."""
    for name in ("monday", "first", "second"):
        take(server, bucket, name)
    path = f"/buckets/{bucket}/snapshots"
    wire = Wire(server, account)
    source = {"x_tigris_fork_source_bucket": bucket, "x_tigris_fork_source_bucket_snapshot": "monday"}
    statuses = {
        "AddSnapshot": admin_call(server, "POST", path, {"name": None}, account)[0],
        "ListSnapshots": admin_call(server, "GET", path, account=account)[0],
        "GetSnapshot": admin_call(server, "GET", f"{path}/monday", account=account)[0],
        "RemoveSnapshot": admin_call(server, "DELETE", f"{path}/first", account=account)[0],
        "AddFork": try_fork(server, bucket, "monday", account)[0],
        "CreateFork": wire.ask("PUT", f"/{new_name()}", b"", **source).status,
        "CreateBucket": wire.ask("PUT", f"/{bucket}", b"", x_tigris_snapshot="true").status,
        "ListBuckets": wire.ask("GET", "/", x_tigris_snapshot=bucket).status,
        "DeleteBucket": in_snapshot(server, "DELETE", f"/{bucket}", "second", account).status,
        "GetObject": in_snapshot(server, "GET", f"/{bucket}/a", account=account).status,
        "HeadObject": in_snapshot(server, "HEAD", f"/{bucket}/a", account=account).status,
        "ListObjects": in_snapshot(server, "GET", f"/{bucket}", account=account).status,
    }
    assert set(statuses.values()) <= {200, 204, 403}, statuses
    return {name for name, status in statuses.items() if status != 403}


@pytest.mark.parametrize(
    ("actions", "expected"),
    [
        *(([action], operations) for action, operations in OPERATIONS.items()),
        (["s3:*"], set()),
        (["s3:*", "bleepstore:ReadSnapshot"], READS | OPERATIONS["bleepstore:ReadSnapshot"]),
        (["*"], EVERYTHING),
    ],
)
def test_user_may_do_exactly_what_its_actions_name(server, actions, expected):
    _, keys = add_user(server, allow(actions))
    assert allowed(server, server.bucket("a"), keys) == expected


def test_action_for_another_bucket_and_full_acl_allow_nothing(server):
    bucket = server.bucket("a", GrantFullControl='uri="http://acs.amazonaws.com/groups/global/AllUsers"')
    _, keys = add_user(server, allow("s3:*"), allow("bleepstore:*", "other", "other/*"))
    assert allowed(server, bucket, keys) == set()


def test_other_account_may_do_nothing_although_the_bucket_policy_allows_everything(server):
    bucket = server.bucket("a")
    everything = allow("*", bucket, f"{bucket}/*") | {"Principal": "*"}
    server.s3.put_bucket_policy(Bucket=bucket, Policy=policy(everything))
    assert allowed(server, bucket, SECOND) == set()
    assert error_of(try_fork(server, bucket, account=SECOND)) == (403, "AccessDenied")
    assert Wire(server, SECOND).ask("GET", "/", x_tigris_fork=bucket).status == 403


def test_fork_of_a_further_account_belongs_to_it_and_settings_must_name_its_owner(server):
    bucket = new_name()
    server.client(SECOND).create_bucket(Bucket=bucket)
    assert error_of(try_fork(server, bucket)) == (403, "AccessDenied")
    trial = fork(server, bucket, account=SECOND)
    query = "SELECT owner, instr(documents, 'needs-owner') > 0 FROM buckets WHERE name = '{}'"
    assert server.rows(query.format(trial)) == server.rows(query.format(bucket))
    assert server.rows(query.format(trial))[0][1]
    assert error_of(try_fork(server, server.bucket(), name=trial)) == (409, "BucketAlreadyExists")


def test_read_is_decided_by_the_present_policy_with_the_tags_of_the_snapshot(server):
    s3 = server.s3
    bucket = server.bucket("open")
    s3.put_object(Bucket=bucket, Key="secret", Tagging="class=secret")
    take(server, bucket)
    s3.delete_object_tagging(Bucket=bucket, Key="secret")
    s3.put_object(Bucket=bucket, Key="open", Tagging="class=secret")
    condition = {"Principal": "*", "Condition": {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(deny("s3:GetObject", f"{bucket}/*") | condition))
    assert [in_snapshot(server, "GET", f"/{bucket}/{key}").status for key in ("open", "secret")] == [200, 403]


def test_user_of_one_folder_reads_only_this_folder_and_gets_no_right_from_an_old_acl(server):
    bucket = server.bucket("own/a")
    server.s3.put_object(Bucket=bucket, Key="public", ACL="public-read")
    take(server, bucket)
    listing = allow("s3:ListBucket", bucket) | {"Condition": {"StringLike": {"s3:prefix": "own/*"}}}
    reading = allow("s3:GetObject", f"{bucket}/own/*")
    _, keys = add_user(server, listing, reading, allow("bleepstore:ReadSnapshot", bucket))
    expected = {"/own/a": 200, "/own/b": 404, "/public": 403, "/other": 403, "?prefix=own/": 200, "": 403}
    statuses = {
        rest: in_snapshot(server, "GET", f"/{bucket}{rest}", account=keys).status for rest in expected
    }
    assert statuses == expected


def test_fork_needs_each_right_for_the_whole_source_and_the_right_to_create_the_bucket(server):
    bucket = server.bucket("a")
    name = new_name()
    reads = ("s3:GetObject", "s3:GetObjectTagging", "s3:GetObjectAnnotation")
    needed = [allow(action, f"{bucket}/*") for action in reads]
    needed += [allow("s3:ListBucket", bucket), allow("s3:CreateBucket", name)]
    user, keys = add_user(server, *needed)
    in_europe = {"Condition": {"StringEquals": {"s3:LocationConstraint": "eu-west-1"}}}
    for statements in (
        *([one for one in needed if one is not missing] for missing in needed),
        [allow("s3:GetObject", f"{bucket}/a*"), *needed[1:]],
        [*needed[:-1], needed[-1] | in_europe],
        [*needed, deny("s3:ListObjectAnnotations", f"{bucket}/b")],
    ):
        set_rights(server, user, *statements)
        assert error_of(try_fork(server, bucket, account=keys, name=name)) == (403, "AccessDenied")
        assert (
            Wire(server, keys).ask("PUT", f"/{name}", b"", x_tigris_fork_source_bucket=bucket).status == 403
        )
    set_rights(server, user, *needed)
    assert try_fork(server, bucket, account=keys, name=name)[0] == 200


def test_force_delete_needs_the_rights_for_the_bucket_its_objects_and_its_versions(server):
    trial = fork(server, server.bucket("a"))
    needed = ["s3:DeleteBucket", "s3:DeleteObject", "s3:DeleteObjectVersion"]
    user, keys = add_user(server, allow(needed))
    for missing in (*needed, None):
        set_rights(server, user, allow([action for action in needed if action != missing]))
        reply = Wire(server, keys).ask("DELETE", f"/{trial}", x_tigris_force_delete="true")
        assert reply.status == (403 if missing else 204)


def test_fork_warns_of_the_denies_that_it_does_not_have(server):
    bucket = server.bucket("a")
    user, keys = add_user(server, allow("s3:*"), deny("s3:PutObject", f"{bucket}*/secret/*"))
    assert try_fork(server, bucket, name=f"{bucket}-covered")[1]["warnings"] == []
    (of_user,) = try_fork(server, bucket)[1]["warnings"]
    (without_name,) = try_fork(server, bucket, account=keys)[1]["warnings"]
    assert user in of_user
    assert user not in without_name
    statement = deny("s3:DeleteObject", f"{bucket}/*") | {"Principal": "*", "Sid": "Keep"}
    server.s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    assert "statement 1 (Keep)" in try_fork(server, bucket)[1]["warnings"][0]


def test_fork_of_a_public_bucket_is_private_and_hides_its_source_from_others(server):
    bucket = server.bucket(ACL="public-read")
    server.s3.put_object(Bucket=bucket, Key="a", ACL="public-read")
    trial = fork(server, bucket)
    anonymous = Unsigned(server)
    assert [anonymous.ask("GET", f"/{trial}{rest}").status for rest in ("", "/a")] == [403, 403]
    server.s3.put_bucket_acl(Bucket=trial, ACL="public-read")
    reply = anonymous.ask("HEAD", f"/{trial}")
    assert reply.status == 200
    assert "x-tigris-fork-source-bucket" not in reply.headers
