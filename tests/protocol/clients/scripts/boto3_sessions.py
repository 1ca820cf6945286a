"""boto3 with temporary credentials: the calls of STS, and a profile with ``role_arn``."""

import io
from datetime import UTC, datetime, timedelta

import boto3
from botocore.config import Config
from exercise import (
    BUCKET,
    LARGE,
    POLICY,
    ROLE,
    SMALL,
    doing,
    fetch,
    finish,
    post_form,
    refused,
    same,
    stored,
)

sts = boto3.client("sts")


def client_of(reply, **config):
    keys = reply["Credentials"]
    return boto3.client(
        "s3",
        aws_access_key_id=keys["AccessKeyId"],
        aws_secret_access_key=keys["SecretAccessKey"],
        aws_session_token=keys["SessionToken"],
        config=Config(**config),
    )


def write_and_read(s3, key, body):
    s3.upload_fileobj(io.BytesIO(body), BUCKET, key)
    same(s3.get_object(Bucket=BUCKET, Key=key)["Body"].read(), body)
    stored(key, body)


with doing("assume role"):
    assumed = sts.assume_role(RoleArn=ROLE, RoleSessionName="job", Policy=POLICY)
    s3 = client_of(assumed)
    write_and_read(s3, "session/large", LARGE)
    with refused("AccessDenied"):
        s3.put_object(Bucket=BUCKET, Key="outside", Body=SMALL)
with doing("get session token"):
    write_and_read(client_of(sts.get_session_token()), "anywhere", SMALL)
with doing("get federation token"):
    s3 = client_of(sts.get_federation_token(Name="browser", Policy=POLICY))
    write_and_read(s3, "session/federated", SMALL)
    with refused("AccessDenied"):
        s3.get_object(Bucket=BUCKET, Key="anywhere")
with doing("session presigns URLs and forms"):
    for version in (None, "s3v4"):  # the default is Signature Version 2
        s3 = client_of(assumed, signature_version=version)
        key = f"session/form {version}"
        post_form(s3.generate_presigned_post(BUCKET, key)["fields"], SMALL)
        same(fetch(s3.generate_presigned_url("get_object", {"Bucket": BUCKET, "Key": key})), SMALL)
        with refused("403"):
            post_form(s3.generate_presigned_post(BUCKET, "outside")["fields"], SMALL)
        with refused("403"):
            fetch(s3.generate_presigned_url("get_object", {"Bucket": BUCKET, "Key": "anywhere"}))
with doing("profile with a role refreshes"):
    # With this clock each session is about to expire, so one upload uses several. botocore has no option.
    session = boto3.Session(profile_name="job")
    session.get_credentials()._time_fetcher = lambda: datetime.now(UTC) + timedelta(minutes=14.5)
    tokens = []
    s3 = session.client("s3")
    s3.meta.events.register(
        "before-send.s3", lambda request, **_: tokens.append(request.headers["X-Amz-Security-Token"])
    )
    s3.upload_fileobj(io.BytesIO(LARGE), BUCKET, "refreshed")
    assert tokens[0] != tokens[-1], "the session that began the upload also completed it"
    stored("refreshed", LARGE)
    assert session.client("sts").get_caller_identity()["Arn"].endswith(":assumed-role/any/job")
finish()
