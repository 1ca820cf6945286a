"""The paths of ``test_every_path.py`` that use snapshots and forks."""

from botocore.exceptions import ClientError

from tests.access.iam.guarded_scene import admin_call
from tests.features.snapshots.snapshot_scene import new_name, take
from tests.support.wire.signed_wire import Wire


def _request(scene, operation, method, target, **headers):
    if token := getattr(scene.user, "token", None):
        headers["x_amz_security_token"] = token
    reply = Wire(scene.server, scene.user).ask(method, target, b"", **headers)
    _check(operation, reply.status, reply.body.decode())


def _check(operation, status, message):
    assert status in (200, 204, 403), message
    if status == 403:
        raise ClientError({"Error": {"Message": message}}, operation)


def read_snapshot(operation, method, scene):
    """The live object is deleted, so only the snapshot has its tag."""
    at = scene.at
    version = take(scene.server, scene.bucket, None)["version"]
    scene.server.s3.delete_object(**at)
    _request(scene, operation, method, f"/{scene.bucket}/{at['Key']}", x_tigris_snapshot_version=version)


def add_fork(scene):
    content = {"name": new_name(), "snapshot": take(scene.server, scene.other, None)["version"]}
    status, reply = admin_call(scene.server, "POST", f"/buckets/{scene.other}/forks", content, scene.user)
    _check("AddFork", status, reply.get("message"))


def create_fork(scene):
    _request(scene, "CreateBucket", "PUT", f"/{new_name()}", x_tigris_fork_source_bucket=scene.other)


def delete_fork(scene):
    _request(scene, "DeleteBucket", "DELETE", f"/{scene.fork}", x_tigris_force_delete="true")
