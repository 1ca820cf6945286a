"""With the dialect, a policy has MinIO's meaning, however it arrived.

``test_dialect_rights.py`` compares these rules with the real MinIO.
"""

import json
from collections.abc import Iterator
from itertools import count
from typing import Any

import pytest
from botocore import UNSIGNED

from tests.features.from_minio.request_table import table_of
from tests.features.from_minio.setup_scripts import EVERYONE, S3, allow, deny, document
from tests.support.accounts import FIRST, SECOND
from tests.support.minio_admin import admin_error, minio_admin
from tests.support.query_calls import KeyPair, connect, outcome, request_session
from tests.support.server import ServerProcess

DENIED = "403 AccessDenied"
GUARDED = [allow("s3:*", "data/*"), deny("s3:GetObject s3:DeleteObject", "data/a", "data/spare")]
OF_GUARDED = {
    *("get-tags", "get-home", "put", "put-home", "start-upload", "delete", "head-bucket", "location"),
    *("list", "list-home", "list-versions", "list-uploads", "versioning", "list-buckets"),
}
CONFIGURED = KeyPair("configured", "configured", "secret-of-configured")


class Store:
    """A server that got the dialect after the user ``earlier`` and the policy of the bucket ``earlier``."""

    def __init__(self, server: ServerProcess) -> None:
        self.server = server
        self._numbers = count()

    def client(self, service: str = "s3", pair: Any = FIRST) -> Any:
        if pair is None:
            return connect(self.server.url, service, FIRST, signature_version=UNSIGNED)
        return connect(self.server.url, service, pair)

    def user(self, *statements: dict[str, Any], by: str = "iam", name: str = "") -> KeyPair:
        name = name or f"user-{next(self._numbers)}"
        admin = minio_admin(self.server.url)
        if by == "iam":
            iam = self.client("iam")
            iam.create_user(UserName=name)
            iam.put_user_policy(
                UserName=name, PolicyName="p", PolicyDocument=json.dumps(document(*statements))
            )
            key = iam.create_access_key(UserName=name)["AccessKey"]
            return KeyPair(name, key["AccessKeyId"], key["SecretAccessKey"])
        if by == "session":
            return request_session(self.server.url, FIRST, *statements)
        if by == "service account":
            keys = json.loads(admin.add_service_account(policy=document(*statements)))["credentials"]
            return KeyPair(name, keys["accessKey"], keys["secretKey"])
        admin.user_add(name, f"secret-of-{name}")
        admin.policy_add(name, policy=document(*statements))
        admin.policy_set(name, user=name)
        return KeyPair(name, name, f"secret-of-{name}")

    def bucket(self, *statements: dict[str, Any], name: str) -> None:
        self.client().create_bucket(Bucket=name)
        self.client().put_object(Bucket=name, Key="private/a")
        self.client().put_bucket_policy(Bucket=name, Policy=json.dumps(document(*statements)))

    def allowed(self, caller: Any) -> set[str]:
        with table_of(self.server.url) as table:
            return table.allowed(caller)


def public_except_private(bucket: str) -> list[dict[str, Any]]:
    return [
        allow("s3:GetObject s3:GetObjectVersion", f"{bucket}/*", **EVERYONE),
        deny("s3:GetObject", f"{bucket}/private/*", **EVERYONE),
    ]


@pytest.fixture(scope="module")
def started(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Store, KeyPair]]:
    folder = tmp_path_factory.mktemp("dialect-policies")
    keys = {"access_key": CONFIGURED.access_key, "secret_key": CONFIGURED.secret_key}
    settings = {"buckets": ["data", "closed"], "users": [{**keys, "policy": json.dumps(document(*GUARDED))}]}
    store = Store(ServerProcess(folder, settings=settings).start())
    try:
        store.client().put_bucket_versioning(Bucket="data", VersioningConfiguration={"Status": "Enabled"})
        store.bucket(*public_except_private("earlier"), name="earlier")
        earlier = store.user(*GUARDED, name="earlier")
        assert {"get-version", "delete-version"} <= store.allowed(earlier) - OF_GUARDED
        store.server.stop()
        store.server = ServerProcess(folder, settings={**settings, "server": {"dialect": "minio"}}).start()
        yield store, earlier
        assert "Traceback" not in store.server.log.read_text()
    finally:
        store.server.kill()


@pytest.fixture
def store(started: tuple[Store, KeyPair]) -> Store:
    return started[0]


@pytest.mark.parametrize("way", ["earlier", "configuration", "iam", "session", "mc admin", "service account"])
def test_policy_has_the_same_meaning_by_each_way(started: tuple[Store, KeyPair], way: str) -> None:
    store, earlier = started
    caller = {"earlier": earlier, "configuration": CONFIGURED}.get(way) or store.user(*GUARDED, by=way)
    assert store.allowed(caller) == OF_GUARDED


def test_deny_of_stored_bucket_policy_covers_the_null_version(store: Store) -> None:
    read = store.client(pair=None).get_object
    assert outcome(read, Bucket="earlier", Key="private/a", VersionId="null") == DENIED
    assert outcome(read, Bucket="earlier", Key="private/missing") == DENIED
    assert outcome(read, Bucket="earlier", Key="missing") == "404 NoSuchKey"


def test_bucket_policy_for_everyone_is_not_about_users(store: Store) -> None:
    store.bucket(*public_except_private("site"), name="site")
    store.client().put_object(Bucket="site", Key="open")
    reader = store.user(allow("s3:GetObject", "site/*"))
    stranger = store.user(allow("s3:*", "data/*"))
    results = [
        [
            outcome(store.client(pair=caller).get_object, Bucket="site", Key=key)
            for key in ("open", "private/a")
        ]
        for caller in (FIRST, reader, stranger, SECOND, None)
    ]
    assert results == [["", ""], ["", ""], [DENIED, DENIED], ["", DENIED], ["", DENIED]]


def test_bucket_policy_in_minios_spelling_is_stored_as_it_was_put(store: Store) -> None:
    statements = [
        {
            "sid": "a",
            "effect": "Allow",
            "principal": {"aws": "**"},
            "action": "s3:GetObject",
            "resource": f"{S3}odd/*",
        },
        allow("s3:HeadBucket", "odd", Sid="a", Principal={"AWS": ["unknown"]}),
        deny("s3:GetObject", "odd/${aws:username}/*", "odd/private", **EVERYONE),
    ]
    text = " " + json.dumps({"ID": "", "version": "2012-10-17", "statement": statements})
    s3 = store.client()
    s3.create_bucket(Bucket="odd")
    s3.put_bucket_policy(Bucket="odd", Policy=text)
    assert s3.get_bucket_policy(Bucket="odd")["Policy"] == text
    assert s3.get_bucket_policy_status(Bucket="odd")["PolicyStatus"]["IsPublic"]
    read = store.client(pair=None).get_object
    assert [outcome(read, Bucket="odd", Key=key) for key in ("a", "private/")] == ["404 NoSuchKey", DENIED]
    misspelt = json.dumps(document(allow("s3:GetObject", "odd/*", **EVERYONE, Conditon={"a": "b"})))
    assert outcome(s3.put_bucket_policy, Bucket="odd", Policy=misspelt) == "400 MalformedPolicy"


def test_session_policy_in_minios_spelling_is_accepted(store: Store) -> None:
    lower = {"effect": "Allow", "action": ["s3:GetObject"], "resource": [f"{S3}data/*"], "principal": "*"}
    session = store.user(lower, allow("admin:ServerInfo"), by="session")
    assert store.allowed(session) == {"get", "get-version", "get-home", "server-info"}


def test_tags_of_uploads_and_copies_need_no_right(store: Store) -> None:
    s3 = store.client(pair=store.user(allow("s3:GetObject s3:PutObject", "data/*")))
    s3.put_object(Bucket="data", Key="tagged", Tagging="a=b")
    s3.create_multipart_upload(Bucket="data", Key="tagged", Tagging="a=b")
    s3.copy_object(Bucket="data", Key="copy", CopySource="data/tagged")
    assert s3.get_object(Bucket="data", Key="copy")["TagCount"] == 1
    assert outcome(s3.get_object_tagging, Bucket="data", Key="copy") == DENIED
    assert outcome(s3.put_object_tagging, Bucket="data", Key="copy", Tagging={"TagSet": []}) == DENIED


def test_rights_to_versions_read_the_current_one_and_delete_nothing(store: Store) -> None:
    user = store.user(allow("s3:GetObjectVersion s3:DeleteObjectVersion", "data/*"))
    assert store.allowed(user) == {"get", "get-version", "get-home"}


@pytest.mark.full
def test_user_id_is_the_name_of_each_user(store: Store) -> None:
    statement = allow("s3:GetObject", "data/${aws:userid}/*")
    assert "get-home" not in store.allowed(store.user(statement, by="mc admin"))
    parent = store.user(allow("s3:*", "*"), name="home")
    assert store.allowed(request_session(store.server.url, parent, statement)) == {"get-home"}
    parent = store.user(allow("s3:*", "*"))
    assert store.allowed(request_session(store.server.url, parent, statement)) == set()


def test_list_of_buckets_has_only_usable_ones_on_each_page(store: Store) -> None:
    s3 = store.client(
        pair=store.user(allow("s3:ListBucket", "closed"), allow("s3:GetBucketLocation", "earlier"))
    )
    pages = s3.get_paginator("list_buckets").paginate(PaginationConfig={"PageSize": 1})
    assert [[bucket["Name"] for bucket in page["Buckets"]] for page in pages] == [["closed"], ["earlier"]]
    for caller in (None, store.user(allow("s3:GetObject", "*"))):
        assert outcome(store.client(pair=caller).list_buckets) == DENIED


def test_anonymous_upload_in_parts_needs_the_bucket_policy(store: Store) -> None:
    store.bucket(allow("s3:PutObject", "inbox/new/*", **EVERYONE), name="inbox")
    s3 = store.client(pair=None)
    named = {"Bucket": "inbox", "Key": "new/a"}
    assert outcome(s3.create_multipart_upload, Bucket="inbox", Key="old") == DENIED
    named["UploadId"] = s3.create_multipart_upload(**named)["UploadId"]
    etag = s3.upload_part(**named, PartNumber=1, Body=b"data")["ETag"]
    s3.complete_multipart_upload(**named, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert store.client().get_object(Bucket="inbox", Key="new/a")["Body"].read() == b"data"


def test_operations_that_minio_lacks_do_not_get_around_a_deny(store: Store) -> None:
    store.client().put_object(Bucket="closed", Key="secret")
    user = store.user(allow("s3:*", "*"), deny("s3:GetObjectVersion", "closed/secret"))
    s3 = store.client(pair=user)
    assert outcome(s3.rename_object, Bucket="closed", Key="open", RenameSource="closed/secret") == DENIED
    assert outcome(s3.list_object_annotations, Bucket="closed", Key="secret") == DENIED
    iam = store.client("iam")
    results = iam.simulate_principal_policy(
        PolicySourceArn=iam.get_user(UserName=user.user)["User"]["Arn"],
        ActionNames=["s3:GetObject", "s3:PutObject"],
        ResourceArns=[f"{S3}closed/secret"],
    )["EvaluationResults"]
    assert [result["EvalDecision"] for result in results] == ["explicitDeny", "allowed"]


def test_single_admin_actions_decide_their_own_calls(store: Store) -> None:
    other = store.user(allow("s3:*", "*")).user

    def results(caller: KeyPair) -> list[str]:
        admin = minio_admin(store.server.url, caller)
        calls = (admin.user_info, admin.user_disable, admin.user_enable)
        return [admin_error(call, other)[:3] for call in calls]

    assert results(store.user(allow("admin:ListUsers admin:DisableUser"), by="mc admin")) == ["403"] * 3
    assert results(store.user(allow("admin:EnableUser", "any"))) == ["403", "", ""]
    assert results(store.user(allow("admin:*", "any"), deny("admin:EnableUser", "any"))) == ["", "403", "403"]
    assert results(store.user({"Effect": "Allow", "NotAction": "iam:*", "Resource": "*"})) == ["403"] * 3


def test_single_admin_actions_do_not_change_the_keys_of_the_root_user(store: Store) -> None:
    key = store.user(allow("s3:*", "*"), by="service account").access_key
    actions = (
        "admin:UpdateServiceAccount admin:RemoveServiceAccount admin:AttachUserOrGroupPolicy admin:ListUsers"
    )
    admin = minio_admin(store.server.url, store.user(allow(actions), by="mc admin"))
    assert admin_error(admin.get_policy_entities, [], [], []) == ""
    assert admin_error(admin.update_service_account, access_key=key, secret_key="secret-of-new")[:3] == "403"
    assert admin_error(admin.delete_service_account, key)[:3] == "403"
    assert admin_error(admin.policy_set, "readonly", user="root@service-accounts")[:3] == "403"
