"""Who may remove a snapshot, fork, and create the bucket ``minio``, by every path and kind of key."""

import json
from contextlib import closing, suppress
from functools import partial

import httpx
import pytest

from tests.access.iam.guarded_scene import add_user, admin_call
from tests.features.snapshots.snapshot_scene import new_name, snapshot_names, take, try_fork
from tests.support.accounts import FIRST, SECOND
from tests.support.commands import run_command
from tests.support.iam_policies import allow, deny, policy
from tests.support.minio_admin import minio_admin
from tests.support.query_calls import add_access_key, outcome, request_session
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import PATIENCE
from tests.support.wire.signed_wire import Wire

EVERYTHING = allow("*")
NAMED = allow(["s3:*", "bleepstore:DeleteSnapshot"])
KEEP_BUCKET = deny("s3:DeleteBucket")
WITH_VERSION_ID = {"Null": {"s3:versionid": "false"}}
TLS = httpx.create_ssl_context(trust_env=False)


def running(folder, **settings):
    server = ServerProcess(folder, settings=settings)
    try:
        yield server.start()
    finally:
        server.kill()
    assert not server.log_lines("Traceback")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    yield from running(tmp_path_factory.mktemp("aws"), buckets=[f"{SECOND.access_key}/minio"])


@pytest.fixture(scope="module")
def in_dialect(tmp_path_factory):
    yield from running(tmp_path_factory.mktemp("dialect"), server={"dialect": "minio"}, buckets=["minio"])


def by_headers(server, keys, method, target, **headers):
    if token := getattr(keys, "token", None):
        headers["x_amz_security_token"] = token
    return Wire(server, keys).ask(method, target, b"", **headers).status


def by_command(server, keys, *words):
    environ = {"BLEEPSTORE_AUTH_ACCESS_KEY": keys.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": keys.secret_key}
    done = run_command(*words, "--endpoint", server.url, env={**environment(), **environ})
    return 403 if "AccessDenied" in done.stderr else done.returncode or 200


def by_console(server, keys, path, **form):
    url = server.console
    options = {"headers": {"Origin": url}, "timeout": PATIENCE, "trust_env": False, "verify": TLS}
    with closing(httpx.Client(base_url=url, **options)) as console:
        pair = {"access_key": keys.access_key, "secret_key": keys.secret_key}
        assert console.post("/sign-in", data=pair).status_code == 303
        return console.post(path, data=form).status_code


def is_allowed(keys, paths, *, everywhere=True):
    """Whether the paths succeed, which must all agree. Commands and the console take no session token."""
    if not everywhere or getattr(keys, "token", None):
        paths = {name: path for name, path in paths.items() if name not in ("command", "console")}
    statuses = {name: path() for name, path in paths.items()}
    assert set(statuses.values()) == {403} or set(statuses.values()) <= {200, 204, 303}, statuses
    return 403 not in statuses.values()


def may_remove(server, keys, bucket, *, everywhere=False):
    path = f"/buckets/{bucket}/snapshots"

    def new():
        return take(server, bucket, None)["version"]

    paths = {
        "admin API": lambda: admin_call(server, "DELETE", f"{path}/{new()}", account=keys)[0],
        "headers": lambda: by_headers(server, keys, "DELETE", f"/{bucket}", x_tigris_snapshot_version=new()),
        "command": lambda: by_command(server, keys, "snapshot", "remove", bucket, new(), "--yes"),
        "console": lambda: by_console(server, keys, f"{path}/{new()}/remove"),
    }
    result = is_allowed(keys, paths, everywhere=everywhere)
    assert (snapshot_names(server, bucket) == []) is result
    status, offered = admin_call(server, "GET", f"/buckets/{bucket}/rights", account=keys)
    assert status == 403 or ("bleepstore:DeleteSnapshot" in offered["actions"]) is result
    return result


def is_explained_as_allowed(server, user, action, bucket):
    arn = server.iam.get_user(UserName=user)["User"]["Arn"]
    question = {"PolicySourceArn": arn, "ActionNames": [action], "ResourceArns": [f"arn:aws:s3:::{bucket}"]}
    (result,) = server.iam.simulate_principal_policy(**question)["EvaluationResults"]
    return result["EvalDecision"] == "allowed"


def may_fork(server, keys, source, name, *, everywhere=False):
    def removed_after(path):
        status = path()
        assert (outcome(server.s3.head_bucket, Bucket=name) == "") is (status != 403)
        with suppress(server.s3.exceptions.NoSuchBucket):
            server.s3.delete_bucket(Bucket=name)
        return status

    paths = {
        "admin API": lambda: try_fork(server, source, account=keys, name=name)[0],
        "headers": lambda: by_headers(server, keys, "PUT", f"/{name}", x_tigris_fork_source_bucket=source),
        "command": lambda: by_command(server, keys, "fork", source, name),
        "console": lambda: by_console(server, keys, f"/buckets/{source}/forks", name=name),
    }
    checked = {label: partial(removed_after, path) for label, path in paths.items()}
    return is_allowed(keys, checked, everywhere=everywhere)


def keys_with(server, place, *statements, of_user=(EVERYTHING,)):
    """Keys with these statements in one kind of policy. ``of_user``: those of the user, for other places."""
    if place == "session of the account":
        return request_session(server.url, FIRST, *statements)
    user, keys = add_user(server, *(statements if place.startswith("user") else of_user))
    if place == "boundary":
        created = server.iam.create_policy(PolicyName=user, PolicyDocument=policy(*statements))
        server.iam.put_user_permissions_boundary(UserName=user, PermissionsBoundary=created["Policy"]["Arn"])
    elif place == "key":
        return add_access_key(server.url, FIRST, UserName=user, PolicyDocument=policy(*statements))
    elif place in ("session", "user of a session"):
        return request_session(server.url, keys, *(statements if place == "session" else ()))
    return keys


def put_policy(server, bucket, statement):
    resources = {"Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]}
    server.s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement | resources | {"Principal": "*"}))


LIMITS = ("boundary", "key", "session")
PLACES = ("user", "user of a session", "session of the account", *LIMITS)
ALL_BUT_ACLS = {"Effect": "Allow", "NotAction": "s3:PutBucketAcl", "Resource": "*"}


@pytest.mark.parametrize("statement", [EVERYTHING, ALL_BUT_ACLS], ids=["star", "NotAction"])
@pytest.mark.parametrize("own", [allow("s3:*"), allow("s3:GetBucketTagging")], ids=["s3", "nothing"])
def test_bucket_policy_gives_no_right_to_snapshots(server, statement, own):
    bucket = server.bucket("a")
    (_, keys) = add_user(server, own)
    put_policy(server, bucket, statement)
    assert not may_remove(server, keys, bucket, everywhere=statement is EVERYTHING)
    take(server, bucket)
    path = f"/buckets/{bucket}/snapshots"
    restore = {"prefix": "", "dry_run": True}
    paths = {
        "read": lambda: by_headers(server, keys, "GET", f"/{bucket}/a", x_tigris_snapshot_version="monday"),
        "list": lambda: admin_call(server, "GET", path, account=keys)[0],
        "take": lambda: admin_call(server, "POST", path, {}, keys)[0],
        "take by header": lambda: by_headers(server, keys, "PUT", f"/{bucket}", x_tigris_snapshot="true"),
        "restore": lambda: admin_call(server, "POST", f"{path}/monday/restore", restore, keys)[0],
        "fork": lambda: try_fork(server, bucket, "monday", keys)[0],
    }
    assert not is_allowed(keys, paths)


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        ([EVERYTHING], True),
        ([EVERYTHING, KEEP_BUCKET], False),
        ([ALL_BUT_ACLS, KEEP_BUCKET], False),
        ([EVERYTHING, deny("s3:*")], False),
        ([EVERYTHING, deny("s3:DeleteObjectVersion", "*/secret/*")], False),
        ([EVERYTHING, deny(["s3:DeleteBucket", "s3:DeleteObjectVersion"], "other", "other/*")], True),
        ([EVERYTHING, deny("s3:DeleteObjectVersion") | {"Condition": WITH_VERSION_ID}], False),
        ([EVERYTHING, deny("s3:DeleteObject")], True),
        ([EVERYTHING, KEEP_BUCKET | {"Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}}], True),
        ([allow(["*", "bleepstore:Get*"]), KEEP_BUCKET], False),
        ([EVERYTHING, allow("bleepstore:*", "other"), KEEP_BUCKET], False),
        ([EVERYTHING, allow("bleepstore:*"), deny("s3:*")], True),
        ([NAMED, KEEP_BUCKET], True),
    ],
)
def test_deny_of_deletions_refuses_a_removal_that_no_allow_names(server, statements, expected):
    (user, keys) = add_user(server, *statements)
    bucket = server.bucket()
    assert may_remove(server, keys, bucket) is expected
    assert is_explained_as_allowed(server, user, "bleepstore:DeleteSnapshot", bucket) is expected


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("allowing", [EVERYTHING, NAMED], ids=["star", "named"])
def test_deny_protects_snapshots_in_every_kind_of_policy(server, place, allowing):
    keys = keys_with(server, place, allowing, KEEP_BUCKET, of_user=[allowing])
    everywhere = place in ("user", "key") and allowing is EVERYTHING
    assert may_remove(server, keys, server.bucket(), everywhere=everywhere) is (allowing is NAMED)


@pytest.mark.parametrize("place", LIMITS)
def test_limit_cannot_lift_the_deny_of_its_user_or_the_bucket(server, place):
    bucket = server.bucket()
    of_user = [EVERYTHING, KEEP_BUCKET]
    assert not may_remove(server, keys_with(server, place, NAMED, of_user=of_user), server.bucket())
    put_policy(server, bucket, KEEP_BUCKET)
    assert may_remove(server, keys_with(server, place, EVERYTHING, of_user=[NAMED]), bucket)
    assert not may_remove(server, keys_with(server, place, NAMED), bucket)


@pytest.mark.parametrize("action", ["s3:DeleteBucket", "s3:DeleteObjectVersion"])
def test_deny_in_the_bucket_policy_stops_neither_the_account_nor_a_named_allow(server, action):
    bucket = server.bucket()
    put_policy(server, bucket, deny(action))
    assert may_remove(server, FIRST, bucket)
    assert may_remove(
        server, keys_with(server, "user", NAMED), bucket, everywhere=action == "s3:DeleteBucket"
    )
    assert not may_remove(server, keys_with(server, "user", EVERYTHING), bucket)


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        ([EVERYTHING], True),
        ([EVERYTHING, deny("s3:DeleteBucket", "*")], False),
        ([EVERYTHING, deny("s3:DeleteObject", "*")], False),
        ([allow("admin:*"), allow("s3:*", "*"), deny("s3:DeleteBucket", "*")], True),
    ],
)
def test_deny_protects_snapshots_in_the_dialect(in_dialect, statements, expected):
    keys = keys_with(in_dialect, "user", *statements)
    created = minio_admin(in_dialect.url, keys).add_service_account()
    service_account = type(keys)(*map(json.loads(created)["credentials"].get, ("accessKey", "secretKey")))
    assert [may_remove(in_dialect, one, in_dialect.bucket()) for one in (keys, service_account)] == [
        expected
    ] * 2


@pytest.mark.parametrize("place", PLACES)
def test_deny_of_put_object_refuses_a_fork_in_every_kind_of_policy(server, place):
    keys = keys_with(server, place, allow("s3:*"), deny("s3:PutObject", "kept-*/*"))
    source = server.bucket()
    assert not may_fork(server, keys, source, f"kept-{new_name()}", everywhere=place == "user")
    assert may_fork(server, keys, source, new_name())


@pytest.mark.parametrize("fixture", ["server", "in_dialect"])
def test_fork_needs_no_allow_of_put_object_but_a_deny_for_one_folder_refuses_it(request, fixture):
    server = request.getfixturevalue(fixture)
    reading = allow(["s3:Get*", "s3:List*", "s3:CreateBucket"], "*")
    source = server.bucket()
    name = new_name()
    assert may_fork(
        server, keys_with(server, "user", reading, deny("s3:PutObject", f"{source}/*")), source, name
    )
    keys = keys_with(server, "user", reading, deny("s3:PutObject", f"{name}/secret/*"))
    assert not may_fork(server, keys, source, name)


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ({"StringEquals": {"s3:x-amz-acl": "public-read"}}, True),
        ({"Null": {"s3:x-amz-server-side-encryption": "true"}}, False),
    ],
)
def test_conditional_deny_of_put_object_refuses_a_fork_if_it_could_apply(server, condition, expected):
    keys = keys_with(server, "user", allow("s3:*"), deny("s3:PutObject") | {"Condition": condition})
    assert may_fork(server, keys, server.bucket(), new_name()) is expected


def may_create_minio(server, keys, *, everywhere=False):
    source = new_name()
    server.client(keys).create_bucket(Bucket=source)
    result = may_fork(server, keys, source, "minio", everywhere=everywhere)
    paths = {
        "S3": lambda: by_headers(server, keys, "PUT", "/minio"),
        "console": lambda: by_console(server, keys, "/buckets", name="minio"),
    }
    assert is_allowed(keys, paths, everywhere=everywhere) is result
    return result


def is_live(server):
    return httpx.get(f"{server.url}/minio/health/live", trust_env=False, verify=TLS).status_code == 200


@pytest.mark.parametrize("place", ["account", *PLACES])
def test_other_keys_cannot_create_the_bucket_minio(server, place):
    keys = SECOND if place == "account" else keys_with(server, place, EVERYTHING)
    assert not may_create_minio(server, keys, everywhere=place == "account")
    assert is_live(server)


def test_only_own_key_of_the_first_account_creates_the_bucket_minio(server):
    assert server.log_lines(f"{SECOND.access_key}/minio was not created")
    assert not may_create_minio(server, request_session(server.url, FIRST))
    assert not is_explained_as_allowed(server, add_user(server, EVERYTHING)[0], "s3:CreateBucket", "minio")
    assert may_create_minio(server, FIRST, everywhere=True)
    try:
        assert by_headers(server, keys_with(server, "user", EVERYTHING), "PUT", "/minio") == 200  # it exists
    finally:
        server.s3.delete_bucket(Bucket="minio")


def test_no_key_creates_the_bucket_minio_in_the_dialect(in_dialect):
    assert in_dialect.log_lines("minio was not created")
    assert not may_create_minio(in_dialect, FIRST, everywhere=True)
    assert is_live(in_dialect)


def test_bucket_minio_of_an_import_stays_in_the_dialect(tmp_path):
    (tmp_path / "files/minio").mkdir(parents=True)
    (tmp_path / "files/minio/a").write_text("kept")
    server = ServerProcess(tmp_path, settings={"server": {"dialect": "minio"}, "buckets": ["minio"]})
    try:
        server.start().stop()
        server.run("import", then=[tmp_path / "files"])
        server.start().s3.create_bucket(Bucket="minio")
        assert server.read("minio", "a") == b"kept"
    finally:
        server.kill()
