"""minio-py with temporary credentials from its ``AssumeRoleProvider``."""

import io
from datetime import UTC, datetime, timedelta

from exercise import (
    ACCESS_KEY,
    BUCKET,
    HOST,
    LARGE,
    POLICY,
    ROLE,
    SECRET_KEY,
    SECURE,
    SMALL,
    URL,
    doing,
    fetch,
    finish,
    post_form,
    refused,
    same,
    stored,
)
from minio import Minio
from minio.credentials import AssumeRoleProvider
from minio.datatypes import PostPolicy


def provider(secret_key=SECRET_KEY, **options):
    return AssumeRoleProvider(sts_endpoint=URL, access_key=ACCESS_KEY, secret_key=secret_key, **options)


def client_of(credentials):
    return Minio(HOST, credentials=credentials, secure=SECURE)


def write_and_read(client, key, body):
    client.put_object(BUCKET, key, io.BytesIO(body), len(body))
    same(client.get_object(BUCKET, key).data, body)
    stored(key, body)


def upload_by_form(client, key):
    policy = PostPolicy(BUCKET, datetime.now(UTC) + timedelta(minutes=5))
    policy.add_equals_condition("key", key)
    post_form({**client.presigned_post_policy(policy), "key": key}, SMALL)


with doing("assume role without a role"):
    write_and_read(client_of(provider()), "anywhere", SMALL)
with doing("assume role for 7 days"):
    week = provider(role_arn=ROLE, role_session_name="job", external_id="any", duration_seconds=7 * 86400)
    write_and_read(client_of(week), "for a week", SMALL)
    assert week.retrieve().expiration.replace(tzinfo=UTC) > datetime.now(UTC) + timedelta(days=6)
narrow = client_of(provider(policy=POLICY))
with doing("assume role with a policy"):
    write_and_read(narrow, "session/large", LARGE)
    same([entry.object_name for entry in narrow.list_objects(BUCKET, "session/")], ["session/large"])
    with refused("AccessDenied"):
        narrow.get_object(BUCKET, "anywhere")
    with refused("AccessDenied"):
        list(narrow.list_objects(BUCKET))
with doing("session presigns URLs"):
    fetch(narrow.presigned_put_object(BUCKET, "session/a+b c"), SMALL)
    same(fetch(narrow.presigned_get_object(BUCKET, "session/a+b c")), SMALL)
    with refused("403"):
        fetch(narrow.presigned_get_object(BUCKET, "anywhere"))
with doing("session signs a form"):
    upload_by_form(narrow, "session/form")
    stored("session/form", SMALL)
    with refused("403"):
        upload_by_form(narrow, "outside")
with doing("assume role with a wrong secret"), refused("403"):
    provider("not-the-secret").retrieve()
finish()
