"""A user with all rights but one deny tries every path that reads or writes objects for that user.

The deny is in a policy of the user, the bucket, the access key or the session. See also
``test_snapshots_on_every_path.py``.

A new operation, job operation, admin call or bucket configuration must join PATHS or WITHOUT_OBJECTS.
"""

import re
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import compress, product

import built_in_operations
import pytest
from bleepstore.access import Scope
from bleepstore_features.jobs import task_requests
from botocore.exceptions import ClientError

from tests.access.iam import snapshot_paths
from tests.access.iam.guarded_scene import (
    ENCRYPTED,
    LOCKED,
    PUBLIC,
    add_user,
    guarded_server,
    put_analytics,
    put_inventory,
    set_rights,
)
from tests.access.iam.path_attempts import (
    NEW,
    OTHER_KEY,
    RETENTION,
    TAGS,
    Refused,
    Scene,
    add_tags_job,
    complete,
    copy_job,
    delete_job,
    delete_objects,
    get_part,
    log,
    move,
    old_version,
    post,
    rename,
    replicate,
    restore_snapshot,
    select,
    undo_deletion,
    undo_upload,
)
from tests.features.snapshots.snapshot_scene import fork
from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import add_access_key, request_session

DENIES = {
    "prefix": ("s3:*", "secret/*", {}),
    "tag": ("s3:*", "*", {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}),
    "new-tag": ("s3:*", "*", {"StringEquals": {"s3:RequestObjectTag/class": "secret"}}),
    "version": ("s3:*ObjectVersion*", "*", {}),
    "acl": ("s3:*", "*", {"StringEquals": {"s3:x-amz-acl": "public-read"}}),
    "lock": (["s3:*ObjectRetention", "s3:*ObjectLegalHold"], "*", {}),
    "encryption": ("s3:*", "*", {"StringEquals": {"s3:x-amz-server-side-encryption": "aws:kms"}}),
}
"""Action, keys and condition of each deny."""


NOTE = {"AnnotationName": "note"}
ALL = " ".join(DENIES)
PATHS = {
    # name: (the denies that must stop it, how to try it)
    "GetObject": ("prefix tag", lambda c: c.s3.get_object(**c.at)["Body"].read()),
    "GetObject of a version": (
        "prefix tag version",
        lambda c: c.s3.get_object(**old_version(c))["Body"].read(),
    ),
    "HeadObject": ("prefix tag", lambda c: c.s3.head_object(**c.at)),
    "GetObjectAttributes": (
        "prefix tag",
        lambda c: c.s3.get_object_attributes(**c.at, ObjectAttributes=["ETag"]),
    ),
    "SelectObjectContent": ("prefix tag", select),
    "GetObjectAcl": ("prefix tag", lambda c: c.s3.get_object_acl(**c.at)),
    "PutObjectAcl": ("prefix tag acl", lambda c: c.s3.put_object_acl(**c.at, **PUBLIC)),
    "GetObjectTagging": ("prefix tag", lambda c: c.s3.get_object_tagging(**c.at)),
    "PutObjectTagging": (
        "prefix tag new-tag",
        lambda c: c.s3.put_object_tagging(**c.at, Tagging={"TagSet": TAGS}),
    ),
    "DeleteObjectTagging": ("prefix tag", lambda c: c.s3.delete_object_tagging(**c.at)),
    "GetObjectAnnotation": (
        "prefix tag",
        lambda c: c.s3.get_object_annotation(**c.object(annotated=True)[0], **NOTE)[
            "AnnotationPayload"
        ].read(),
    ),
    "ListObjectAnnotations": ("prefix tag", lambda c: c.s3.list_object_annotations(**c.at)),
    "PutObjectAnnotation": (
        "prefix tag",
        lambda c: c.s3.put_object_annotation(**c.at, **NOTE, AnnotationPayload=b"1"),
    ),
    "DeleteObjectAnnotation": (
        "prefix tag",
        lambda c: c.s3.delete_object_annotation(**c.object(annotated=True)[0], **NOTE),
    ),
    "GetObjectRetention": ("prefix tag lock", lambda c: c.s3.get_object_retention(**c.object(**LOCKED)[0])),
    "PutObjectRetention": (
        "prefix tag lock",
        lambda c: c.s3.put_object_retention(**c.at, Retention=RETENTION),
    ),
    "GetObjectLegalHold": (
        "prefix tag lock",
        lambda c: c.s3.get_object_legal_hold(**c.object(ObjectLockLegalHoldStatus="ON")[0]),
    ),
    "PutObjectLegalHold": (
        "prefix tag lock",
        lambda c: c.s3.put_object_legal_hold(**c.at, LegalHold={"Status": "ON"}),
    ),
    "UpdateObjectEncryption": (
        "prefix tag encryption",
        lambda c: c.s3.update_object_encryption(**c.at, ObjectEncryption=OTHER_KEY),
    ),
    "PutObject": ("prefix new-tag acl lock encryption", lambda c: c.s3.put_object(**c.new, **NEW)),
    "PostObject": ("prefix acl encryption", post),
    "CopyObject": (
        ALL,
        lambda c: c.s3.copy_object(**c.new, CopySource=old_version(c), **PUBLIC, **ENCRYPTED, **LOCKED),
    ),
    "RenameObject": ("prefix tag new-tag acl encryption", rename),
    "DeleteObject": ("prefix version", lambda c: c.s3.delete_object(**old_version(c))),
    "DeleteObjects": ("prefix version", delete_objects),
    "CreateMultipartUpload": (
        "prefix new-tag acl lock encryption",
        lambda c: c.s3.create_multipart_upload(**c.new, **NEW),
    ),
    "UploadPart": ("prefix encryption", lambda c: c.s3.upload_part(**c.upload(), PartNumber=1, Body=b"1")),
    "UploadPartCopy": (
        "prefix tag version encryption",
        lambda c: c.s3.upload_part_copy(**c.upload(), PartNumber=1, CopySource=old_version(c)),
    ),
    "CompleteMultipartUpload": ("prefix encryption", complete),
    "GetPart": ("prefix tag version", partial(get_part, is_completed=True)),
    "GetPart of an unfinished upload": ("prefix tag version", partial(get_part, is_completed=False)),
    "ListParts": ("prefix", lambda c: c.s3.list_parts(**c.upload())),
    "AbortMultipartUpload": ("prefix", lambda c: c.s3.abort_multipart_upload(**c.upload())),
    # Snapshots and forks.
    "GetObject of a snapshot": ("prefix tag", partial(snapshot_paths.read_snapshot, "GetObject", "GET")),
    "HeadObject of a snapshot": ("prefix tag", partial(snapshot_paths.read_snapshot, "HeadObject", "HEAD")),
    "AddFork": ("prefix tag", snapshot_paths.add_fork),
    "CreateBucket of a fork": ("prefix tag", snapshot_paths.create_fork),
    "DeleteObjects by the deletion of a fork": ("prefix version", snapshot_paths.delete_fork),
    # Work that a person starts.
    "bleepstore mv": ("prefix tag new-tag acl encryption", move),
    "UndoChanges": ("prefix tag new-tag version acl encryption", undo_deletion),
    "UndoChanges of an upload": ("prefix", undo_upload),
    "RestoreSnapshot": ("prefix tag new-tag acl encryption", restore_snapshot),
    "RestoreSnapshot of an upload": ("prefix", partial(restore_snapshot, of_upload=True)),
    "S3PutObjectCopy": (ALL, copy_job),
    "S3PutObjectTagging": ("prefix tag new-tag", lambda c: c.job({"S3PutObjectTagging": {"TagSet": TAGS}})),
    "S3DeleteObjectTagging": (
        "prefix tag version",
        lambda c: c.job({"S3DeleteObjectTagging": {}}, version=True),
    ),
    "S3PutObjectAcl": (
        "prefix tag acl",
        lambda c: c.job(
            {"S3PutObjectAcl": {"AccessControlPolicy": {"CannedAccessControlList": "public-read"}}}
        ),
    ),
    "S3PutObjectRetention": (
        "prefix tag lock",
        lambda c: c.job({"S3PutObjectRetention": {"Retention": RETENTION}}),
    ),
    "S3PutObjectLegalHold": (
        "prefix tag lock",
        lambda c: c.job({"S3PutObjectLegalHold": {"LegalHold": {"Status": "ON"}}}),
    ),
    "S3UpdateObjectEncryption": (
        "prefix tag encryption",
        lambda c: c.job({"S3UpdateObjectEncryption": {"ObjectEncryption": OTHER_KEY}}),
    ),
    "S3DeleteObject": ("prefix version", delete_job),
    "S3AddObjectTagging": ("prefix tag new-tag", add_tags_job),
    # Work that a configuration starts.
    "PutBucketReplication": (ALL, replicate),
    "PutBucketInventoryConfiguration": (
        "prefix encryption",
        lambda c: put_inventory(c.s3, c.bucket, c.other, "secret"),
    ),
    "PutBucketInventoryConfiguration with ACLs and locks": (
        "prefix tag version lock encryption",
        lambda c: put_inventory(
            *(c.s3, c.bucket, c.other, "open"),
            fields=("ObjectAccessControlList", "ObjectLockMode"),
            IncludedObjectVersions="All",
        ),
    ),
    "PutBucketAnalyticsConfiguration": (
        "prefix encryption",
        lambda c: put_analytics(c.s3, c.bucket, c.other, "secret"),
    ),
    "PutBucketAnalyticsConfiguration by tag": (
        "prefix tag encryption",
        lambda c: put_analytics(c.s3, c.bucket, c.other, "open", Filter={"Tag": TAGS[0]}),
    ),
    "PutBucketLogging": ("prefix acl encryption", log),
}
WITHOUT_OBJECTS = {
    "they are not implemented": "GetObjectTorrent RestoreObject",
    "they show no more than a listing, and need its right": """
        ListMatchingObjects ListSortedObjects ListFolder ListObjectsAt ListBucketRights
        GetReplicationStatus CheckReplication GetFork
    """,
    "they show and change no object, and their own actions decide": """
        ListSnapshots AddSnapshot GetSnapshot RemoveSnapshot
    """,
    "they only warn before a move, whose requests are checked": """
        CheckMoveQuota CheckMoveRights
    """,
    "it changes only folders without objects, and needs the rights to move them": "RemoveEmptyFolders",
    "they show only names from the configuration": "ListReplicationTargets ListWebsiteHosts",
    "it repeats work that a configuration has started": "RepairReplication",
    "as on AWS, their own right decides": """
        PutBucketLifecycleConfiguration GetKeepDeleted SetKeepDeleted DeleteKeepDeleted
        PutBucketNotificationConfiguration
    """,
    "websites are read with the rights of anonymous clients": "PutBucketWebsite",
    "they start no work": """
        CreateBucket PutBucketAbac PutBucketAccelerateConfiguration PutBucketAcl PutBucketCors
        PutBucketDefaultStorageClass PutBucketEncryption PutBucketIntelligentTieringConfiguration
        PutBucketMetricsConfiguration PutBucketOwnershipControls PutBucketPolicy PutBucketRequestPayment
        PutBucketTagging PutBucketVersioning PutObjectLockConfiguration PutPublicAccessBlock
    """,
}
"""The names that need no row in PATHS, by the reason."""
LASTING_WORK = {path for path in PATHS if path.startswith(("S3", "PutBucket"))}
"""Jobs and configurations. Sessions cannot start them."""
WITHOUT_TOKEN = {"bleepstore mv"}
"""Commands sign with the key pair of the configuration, which has no session token."""


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = guarded_server(tmp_path_factory.mktemp("paths"))
    try:
        yield server.start()
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


def new_scene(server, name, place):
    """``name``: of the deny, or ``None``. ``place``: the kind of policy that has it."""
    bucket, other = (server.bucket(ObjectLockEnabledForBucket=True) for _ in range(2))
    default = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "one"}}
    server.s3.put_bucket_encryption(Bucket=other, ServerSideEncryptionConfiguration={"Rules": [default]})
    everything = allow(["s3:*", "bleepstore:*Snapshot"])
    buckets = (bucket, other, fork(server, other))
    user, keys = add_user(server, everything)
    denies = {}
    if name is not None:
        action, pattern, condition = DENIES[name]
        denies = {one: deny(action, f"{one}/{pattern}") | {"Condition": condition} for one in buckets}
    statements = (everything, *denies.values())
    if place == "bucket":
        principal = {"Principal": {"AWS": server.iam.get_user(UserName=user)["User"]["Arn"]}}
        for one, statement in denies.items():
            server.s3.put_bucket_policy(Bucket=one, Policy=policy(statement | principal))
    elif place == "key":
        keys = add_access_key(server.url, FIRST, UserName=user, PolicyDocument=policy(*statements))
    elif place == "session":
        keys = request_session(server.url, FIRST, *statements)
    else:
        set_rights(server, user, *statements)
        if place == "user of a session":
            keys = request_session(server.url, keys)
    return Scene(server, *buckets, keys, server.client(keys), server.jobs.control_client(keys))


def is_stopped(scene, attempt):
    try:
        attempt(scene)
    except Refused:
        return True
    except ClientError as error:
        message = error.response["Error"]["Message"]
        if error.operation_name != "HeadObject" and not re.search(" denies |a permanent access key", message):
            raise
        return True
    return False


def stopped_paths(scene, paths):
    with ThreadPoolExecutor(8) as threads:  # jobs wait for the server
        return set(
            compress(paths, threads.map(partial(is_stopped, scene), (PATHS[path][1] for path in paths)))
        )


def concerned_paths(name):
    return {path for path, (denies, _) in PATHS.items() if name in denies.split()}


@pytest.mark.parametrize(
    ("name", "place"),
    [*product((None, *DENIES), ("user", "key")), ("prefix", "bucket"), ("tag", "bucket")],
)
def test_deny_stops_exactly_the_paths_that_it_concerns(server, name, place):
    assert stopped_paths(new_scene(server, name, place), list(PATHS)) == concerned_paths(name)


@pytest.mark.parametrize("name", [None, *DENIES])
@pytest.mark.parametrize("place", ["session", "user of a session"])
def test_session_is_stopped_by_the_deny_and_starts_no_lasting_work(server, name, place):
    stopped = stopped_paths(new_scene(server, name, place), sorted(PATHS.keys() - WITHOUT_TOKEN))
    assert stopped == (concerned_paths(name) | LASTING_WORK) - WITHOUT_TOKEN


def test_table_has_every_path():
    operations = (
        row.name
        for row in built_in_operations.ROWS
        if row.scope is Scope.OBJECT
        or (row.scope is Scope.BUCKET and row.method in ("PUT", "POST") and row.handler)
    )
    calls = (row.name for row in built_in_operations.admin_calls() if row.permission is not None)
    listed = {name.partition(" ")[0] for name in PATHS} | set(" ".join(WITHOUT_OBJECTS.values()).split())
    assert {*operations, *calls, *task_requests._OPERATIONS, "bleepstore"} == listed
