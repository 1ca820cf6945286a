"""Who may configure replication, inventories, analyses and logs: ``specs/access/delegation.md``."""

import pytest

from tests.access.iam.guarded_scene import (
    add_user,
    guarded_server,
    put_analytics,
    put_inventory,
    put_logging,
    set_rights,
)
from tests.support.accounts import SECOND
from tests.support.encryption import refused
from tests.support.iam_policies import allow, deny, policy
from tests.support.replication import put_rules, rule, versioned_bucket
from tests.support.waiting import wait_for


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = guarded_server(tmp_path_factory.mktemp("authors"))
    try:
        yield server.start()
    finally:
        server.kill()


@pytest.fixture
def buckets(server):
    return versioned_bucket(server.s3), versioned_bucket(server.s3)


def client(server, *statements):
    return server.client(add_user(server, *statements)[1])


def replicate(s3, source, destination, prefix):
    put_rules(s3, source, rule(destination, Filter={"Prefix": prefix}))


@pytest.mark.parametrize(
    ("pattern", "prefix", "is_refused"),
    [
        ("secret/*", "", True),
        ("secret/*", "sec", True),
        ("secret/*", "secret/pay/", True),
        ("secret/pay", "secret/", True),
        ("*.key", "open/", True),
        ("?/private/*", "a/", True),
        ("secret/*", "open/", False),
        ("secret/*", "secrets", False),
        ("secret/*", "*", False),
        ("secret/pay", "secret/pay/", False),
        ("?/private/*", "ab/", False),
    ],
)
@pytest.mark.parametrize("side", [0, 1], ids=["source", "destination"])
def test_replication_is_refused_if_a_denied_key_can_have_its_prefix(
    server, buckets, pattern, prefix, is_refused, side
):
    s3 = client(server, allow("s3:*"), deny("s3:*", f"{buckets[side]}/{pattern}") | {"Sid": "Payroll"})
    if is_refused:
        with refused(403, "AccessDenied", f"for {buckets[side]}/{prefix}*: statement 2 (Payroll) of "):
            replicate(s3, *buckets, prefix)
    else:
        replicate(s3, *buckets, prefix)


@pytest.mark.parametrize(
    "reads",
    [
        allow("s3:Get*", "SOURCE/team/?"),
        allow("s3:Get*", "SOURCE/team/*.csv"),
        allow("s3:Get*", "SOURCE/team/a*"),
        allow("s3:GetObject", "SOURCE/*"),
        allow("s3:Get*", "SOURCE/*")
        | {"Condition": {"StringNotEquals": {"s3:ExistingObjectTag/class": "secret"}}},
        {"Effect": "Allow", "Action": "s3:Get*", "NotResource": "arn:aws:s3:::SOURCE/team/pay"},
    ],
)
def test_replication_needs_an_allow_for_all_keys_and_versions(server, buckets, reads):
    source, destination = buckets
    rights = allow("s3:PutReplicationConfiguration", source), allow("s3:Replicate*", f"{destination}/team/*")
    name, keys = add_user(server, *rights, allow("s3:Get*", f"{source}/team/*"))
    replicate(server.client(keys), *buckets, "team/")
    document = policy(*rights, reads).replace("SOURCE", source)
    server.iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=document)
    with refused(403, "AccessDenied", "no policy of user"):
        replicate(server.client(keys), *buckets, "team/")


@pytest.mark.parametrize(
    "action", ["s3:ReplicateObjectAnnotation", "s3:GetObjectVersionAnnotationForReplication"]
)
def test_replication_is_refused_if_its_author_may_not_replicate_annotations(server, buckets, action):
    s3 = client(server, allow("s3:*"), deny(action))
    with refused(403, "AccessDenied", action):
        replicate(s3, *buckets, "")


def test_deny_of_all_other_resources_refuses_only_wider_rules(server, buckets):
    own = [f"arn:aws:s3:::{bucket}{keys}" for bucket in buckets for keys in ("", "/team/*")]
    s3 = client(server, allow("s3:*"), {"Effect": "Deny", "Action": "s3:*", "NotResource": own})
    replicate(s3, *buckets, "team/a")
    with refused(403, "AccessDenied", "statement 2 of"):
        replicate(s3, *buckets, "team")


def test_conditions_on_the_request_use_the_request_that_configures(server, buckets):
    insecure = deny("s3:GetObject") | {"Condition": {"Bool": {"aws:SecureTransport": "false"}}}
    _, keys = add_user(server, allow("s3:*"), insecure)
    replicate(server.client(keys), *buckets, "")
    with refused(403, "AccessDenied", "denies s3:GetObject"):
        replicate(server.client(keys, https=False), *buckets, "")


def test_header_of_the_configuring_request_meets_no_condition_on_objects(server, buckets):
    plain = deny("s3:PutObject") | {"Condition": {"Null": {"s3:x-amz-server-side-encryption": "true"}}}
    s3 = client(server, allow("s3:*"), plain)
    put_inventory(s3, *buckets, "a", encryption={"SSES3": {}})
    header = {"x-amz-server-side-encryption": "AES256"}
    s3.meta.events.register("before-call.s3", lambda params, **_: params["headers"].update(header))
    with refused(400, "InvalidS3DestinationBucket", "denies s3:PutObject"):
        put_inventory(s3, *buckets, "a")
    with refused(403, "AccessDenied", "denies s3:PutObject"):
        replicate(s3, *buckets, "")


def test_permissions_boundary_limits_the_author(server, buckets):
    name, keys = add_user(server, allow("s3:*"))
    document = policy(allow("s3:*", *buckets, *(f"{bucket}/team/*" for bucket in buckets)))
    boundary = server.iam.create_policy(PolicyName=name, PolicyDocument=document)["Policy"]["Arn"]
    server.iam.put_user_permissions_boundary(UserName=name, PermissionsBoundary=boundary)
    replicate(server.client(keys), *buckets, "team/")
    with refused(403, "AccessDenied", "does not allow"):
        replicate(server.client(keys), *buckets, "")


def test_deny_on_the_author_counts_in_a_bucket_of_another_account(server, buckets):
    other = server.client(SECOND)
    destination = versioned_bucket(other)
    invitation = allow("s3:*", f"{destination}/*") | {"Principal": {"Service": "s3.amazonaws.com"}}
    other.put_bucket_policy(Bucket=destination, Policy=policy(invitation))
    s3 = client(
        server, allow("s3:*", buckets[0], f"{buckets[0]}/*"), deny("s3:*", f"{destination}/release/*")
    )
    replicate(s3, buckets[0], destination, "drafts/")
    put_inventory(s3, buckets[0], destination, "reports")
    with refused(403, "AccessDenied", "statement 2 of"):
        replicate(s3, buckets[0], destination, "")
    with refused(400, "InvalidS3DestinationBucket", "statement 2 of"):
        put_inventory(s3, buckets[0], destination, "release")


@pytest.mark.parametrize(
    ("configure", "code", "key"),
    [
        (put_inventory, "InvalidS3DestinationBucket", "a/SOURCE/all/*/manifest.json"),
        (put_analytics, "InvalidS3DestinationBucket", "a/SOURCE/all/storage-class-analysis.csv"),
        (put_logging, "InvalidTargetBucketForLogging", "a/2100-*"),
    ],
)
def test_report_is_refused_if_one_of_its_keys_is_denied(server, buckets, configure, code, key):
    source, destination = buckets
    s3 = client(server, allow("s3:*"), deny("s3:PutObject", f"{destination}/{key.replace('SOURCE', source)}"))
    configure(s3, *buckets, "")
    with refused(400, code, "statement 2 of"):
        configure(s3, *buckets, "a")


@pytest.mark.parametrize("configure", [put_inventory, put_analytics])
def test_report_needs_the_right_to_list_its_prefix(server, buckets, configure):
    outside = {"Condition": {"StringNotLike": {"s3:prefix": "team/*"}}}
    s3 = client(server, allow("s3:*"), deny("s3:ListBucket", buckets[0]) | outside)
    configure(s3, *buckets, "a", Filter={"Prefix": "team/"})
    with refused(403, "AccessDenied", "denies s3:ListBucket"):
        configure(s3, *buckets, "a")


def test_later_deny_on_the_author_does_not_stop_the_work(server, buckets):
    source, destination = buckets
    name, keys = add_user(server, allow("s3:*"))
    replicate(server.client(keys), *buckets, "")
    set_rights(server, name, deny("s3:*"))
    server.s3.put_object(Bucket=source, Key="key")
    wait_for(lambda: server.keys(destination) == ["key"])
