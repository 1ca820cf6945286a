"""A server for the tests of snapshots and forks, and the steps that these tests share."""

import secrets

from tests.access.iam.guarded_scene import admin_call
from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.jobs import job_server
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire

KEYS = {"BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key}


def snapshot_server(directory):
    return job_server(directory, server={"trusted_proxies": ["127.0.0.1"], "domains": ["s3.test"]})


def new_name():
    return f"fork-{secrets.token_hex(4)}"


def ready(server, path, account=FIRST):
    """The snapshot or fork at a path of the admin API, as soon as it is finished."""
    wait_for(lambda: admin_call(server, "GET", path, account=account)[1]["state"] == "ready", path)
    return admin_call(server, "GET", path, account=account)[1]


def take(server, bucket, name="monday", account=FIRST):
    status, added = admin_call(server, "POST", f"/buckets/{bucket}/snapshots", {"name": name}, account)
    assert status == 200, added
    path = f"/buckets/{bucket}/snapshots/{added['version']}"
    return added if added["state"] == "ready" else ready(server, path, account)


def try_fork(server, bucket, snapshot=None, account=FIRST, name=None):
    """Status and reply of AddFork."""
    content = {"name": name or new_name(), "snapshot": snapshot}
    return admin_call(server, "POST", f"/buckets/{bucket}/forks", content, account)


def fork(server, bucket, snapshot=None, account=FIRST):
    """The name of a new, finished fork."""
    status, added = try_fork(server, bucket, snapshot, account)
    assert status == 200, added
    if added["state"] != "ready":
        ready(server, f"/buckets/{bucket}/forks/{added['name']}", account)
    return added["name"]


def snapshot_names(server, bucket):
    return [one["name"] for one in admin_call(server, "GET", f"/buckets/{bucket}/snapshots")[1]["snapshots"]]


def error_of(result):
    status, reply = result
    return status, reply.get("code")


def in_snapshot(server, method, target, snapshot="monday", account=FIRST, **headers):
    """The reply to an S3 request with the header that names a snapshot."""
    return Wire(server, account).ask(method, target, x_tigris_snapshot_version=snapshot, **headers)


def command(server, *words, status=0):
    return run(*words, "--endpoint", server.url, environ=KEYS, status=status)
