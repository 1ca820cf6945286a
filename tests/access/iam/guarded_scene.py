"""A server with users, and buckets whose objects have every property that a policy can name."""

import json
import secrets
from datetime import UTC, datetime, timedelta

from tests.support.accounts import FIRST, Account
from tests.support.encryption import MODES
from tests.support.iam_policies import policy
from tests.support.jobs import arn, job_server
from tests.support.wire.signed_wire import Wire

TAGGED = {"Tagging": "class=secret"}
PUBLIC = {"ACL": "public-read"}
ENCRYPTED = MODES["kms"]
UNTIL = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
LOCKED = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": UNTIL}
EVERYONE_READS = {
    "Grantee": {"Type": "Group", "URI": "http://acs.amazonaws.com/groups/global/AllUsers"},
    "Permission": "READ",
}


def guarded_server(directory, **sections):
    """A server that delivers access logs and retries replication without long pauses."""
    quick = {"bucket_logging": {"interval": "100ms"}, "replication": {"retry_interval": "1s"}}
    return job_server(directory, **(quick | sections))


def add_user(server, *statements):
    """The name and the keys of a new user with this policy."""
    name = f"user-{secrets.token_hex(4)}"
    server.iam.create_user(UserName=name)
    set_rights(server, name, *statements)
    key = server.iam.create_access_key(UserName=name)["AccessKey"]
    return name, Account(key["AccessKeyId"], key["SecretAccessKey"])


def set_rights(server, user, *statements):
    server.iam.put_user_policy(UserName=user, PolicyName="rights", PolicyDocument=policy(*statements))


def admin_call(server, method, path, content=None, account=FIRST, **headers):
    """Status and JSON of a call of the admin API."""
    body = b"" if content is None else json.dumps(content).encode()
    if token := getattr(account, "token", None):
        headers["x_amz_security_token"] = token
    reply = Wire(server, account).ask(method, f"/_bleepstore/v1{path}", body, **headers)
    return reply.status, json.loads(reply.body)


def put_inventory(s3, source, destination, prefix, *, fields=(), encryption=None, **more):
    where = {"Bucket": arn(destination), "Format": "CSV", "Prefix": prefix}
    configuration = {
        "Id": "all",
        "IsEnabled": True,
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        "Destination": {"S3BucketDestination": where | ({"Encryption": encryption} if encryption else {})},
        "OptionalFields": list(fields),
        **more,
    }
    s3.put_bucket_inventory_configuration(Bucket=source, Id="all", InventoryConfiguration=configuration)


def put_analytics(s3, source, destination, prefix, **more):
    where = {"S3BucketDestination": {"Bucket": arn(destination), "Format": "CSV", "Prefix": prefix}}
    analysis = {"DataExport": {"OutputSchemaVersion": "V_1", "Destination": where}}
    configuration = {"Id": "all", "StorageClassAnalysis": analysis, **more}
    s3.put_bucket_analytics_configuration(Bucket=source, Id="all", AnalyticsConfiguration=configuration)


def put_logging(s3, source, destination, prefix, **more):
    enabled = {"TargetBucket": destination, "TargetPrefix": f"{prefix}/" if prefix else "", **more}
    s3.put_bucket_logging(Bucket=source, BucketLoggingStatus={"LoggingEnabled": enabled})
