"""A server with users, and buckets whose objects have every property that a policy can name."""

import json
import secrets
from datetime import UTC, datetime, timedelta

from encrypting_server import MODES
from iam_policies import policy
from job_server import JobServer, arn
from query_calls import connect
from replicating_server import ReplicatingServer
from server_process import FIRST, Account
from signed_wire import Wire

TAGGED = {"Tagging": "class=secret"}
PUBLIC = {"ACL": "public-read"}
ENCRYPTED = MODES["kms"]
UNTIL = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
LOCKED = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": UNTIL}
EVERYONE_READS = {
    "Grantee": {"Type": "Group", "URI": "http://acs.amazonaws.com/groups/global/AllUsers"},
    "Permission": "READ",
}


class GuardedServer(JobServer):
    session = staticmethod(ReplicatingServer.session)

    def __init__(self, directory, **sections):
        quick = {"bucket_logging": {"interval": "100ms"}, "replication": {"retry_interval": "1s"}}
        super().__init__(directory, **(quick | sections))

    def start(self):
        super().start()
        self.iam = connect(self.url, "iam", FIRST)
        return self

    def user(self, *statements):
        """The name and the keys of a new user with this policy."""
        name = f"user-{secrets.token_hex(4)}"
        self.iam.create_user(UserName=name)
        self.set_rights(name, *statements)
        key = self.iam.create_access_key(UserName=name)["AccessKey"]
        return name, Account(key["AccessKeyId"], key["SecretAccessKey"])

    def set_rights(self, user, *statements):
        self.iam.put_user_policy(UserName=user, PolicyName="rights", PolicyDocument=policy(*statements))

    def admin_call(self, method, path, content=None, account=FIRST, **headers):
        """Status and JSON of a call of the admin API."""
        body = b"" if content is None else json.dumps(content).encode()
        if token := getattr(account, "token", None):
            headers["x_amz_security_token"] = token
        reply = Wire(self, account).ask(method, f"/_bleepstore/v1{path}", body, **headers)
        return reply.status, json.loads(reply.body)

    def keys(self, bucket):
        return [entry["Key"] for entry in self.s3.list_objects_v2(Bucket=bucket).get("Contents", ())]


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
