"""AWS CLI v2, whose high-level commands are what users mean by "does it work with the CLI".

It is a program with libraries of its own (the AWS CRT among them), not AWS CLI v1 with another number.
"""

import json
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import (
    AWKWARD_NAMES,
    LARGE,
    SMALL,
    Tool,
    fetch,
    make_tree,
    read_bucket,
    read_tree,
)
from tests.support.warm_program import warm_program

Covered = Callable[[Iterable[str]], None]
INSTALLED = TOOLS / "programs" / "bin" / "aws"


@pytest.fixture
def done(covered: Callable[[str, Iterable[str]], None]) -> Covered:
    return lambda operations: covered("AWS CLI v2", operations)


@pytest.fixture
def bucket(s3: Any, bucket: str) -> str:
    s3.create_bucket(Bucket=bucket)
    return bucket


@pytest.fixture(scope="module")
def program() -> Iterator[Path]:
    # Python warns of a thread when this is forked: it writes the log of the CRT, which is off here.
    with warm_program(INSTALLED, "awscli.clidriver", "awscli.customizations.s3.s3") as found:
        yield found


@pytest.fixture
def aws(program: Path, environment: dict[str, str], tmp_path: Path) -> Tool:
    return Tool([str(program)], environment, tmp_path)


def test_buckets_are_made_listed_and_removed(
    environment: dict[str, str], bucket: str, tmp_path: Path, done: Covered
) -> None:
    aws = Tool([str(INSTALLED)], environment, tmp_path)  # as it is, and not one that starts faster
    aws("s3", "mb", f"s3://{bucket}-new")
    assert f"{bucket}-new" in aws("s3", "ls")
    aws("s3", "cp", "-", f"s3://{bucket}-new/key", stdin=b"x")
    aws("s3", "rb", "--force", f"s3://{bucket}-new")
    assert f"{bucket}-new" not in aws("s3", "ls")
    done(["mb", "ls", "rb --force"])


@pytest.mark.parametrize(("size", "body"), [("small", SMALL), ("empty", b""), ("large", LARGE)])
def test_a_file_comes_back_as_it_went(
    aws: Tool, s3: Any, bucket: str, tmp_path: Path, done: Covered, size: str, body: bytes
) -> None:
    (tmp_path / "up").write_bytes(body)
    aws("s3", "cp", "up", f"s3://{bucket}/key")
    aws("s3", "cp", f"s3://{bucket}/key", "down")
    assert (tmp_path / "down").read_bytes() == body
    assert ("-" in s3.head_object(Bucket=bucket, Key="key")["ETag"]) == (size == "large")
    done([f"put {size}", f"get {size}"])


def test_streams_go_both_ways(aws: Tool, s3: Any, bucket: str, done: Covered) -> None:
    aws("s3", "cp", "-", f"s3://{bucket}/stream", stdin=LARGE)
    assert s3.get_object(Bucket=bucket, Key="stream")["Body"].read() == LARGE
    read = aws.attempt("s3", "cp", f"s3://{bucket}/stream", "-")
    assert read.stdout == LARGE
    done(["cp from stdin", "cp to stdout"])


def test_a_tree_is_synchronized_both_ways(
    aws: Tool, s3: Any, bucket: str, tmp_path: Path, done: Covered
) -> None:
    files = make_tree(tmp_path / "up")
    aws("s3", "sync", "up", f"s3://{bucket}/tree")
    assert read_bucket(s3, bucket, "tree/") == files
    aws("s3", "sync", f"s3://{bucket}/tree", f"s3://{bucket}/copy")
    aws("s3", "sync", f"s3://{bucket}/copy", "down")
    assert read_tree(tmp_path / "down") == files
    assert aws("s3", "sync", "up", f"s3://{bucket}/tree") == ""
    (tmp_path / "up" / "0.txt").unlink()
    aws("s3", "sync", "--delete", "up", f"s3://{bucket}/tree")
    assert sorted(read_bucket(s3, bucket, "tree/")) == sorted(set(files) - {"0.txt"})
    done(["sync up", "sync between buckets", "sync down", "sync again", "sync --delete"])


def test_awkward_keys_are_put_listed_moved_and_got(
    aws: Tool, s3: Any, bucket: str, tmp_path: Path, done: Covered
) -> None:
    files = {name: name.encode() for name in AWKWARD_NAMES}
    for name, body in files.items():
        (tmp_path / "up" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "up" / name).write_bytes(body)
    aws("s3", "cp", "--recursive", "up", f"s3://{bucket}/odd//")
    listing = aws("s3", "ls", "--recursive", f"s3://{bucket}/")
    assert all(f" odd//{name}\n" in listing for name in files), listing
    aws("s3", "mv", "--recursive", f"s3://{bucket}/odd//", f"s3://{bucket}/moved/")
    assert read_bucket(s3, bucket) == {f"moved/{name}": body for name, body in files.items()}
    aws("s3", "cp", "--recursive", f"s3://{bucket}/moved/", "down")
    assert read_tree(tmp_path / "down") == files
    aws("s3", "rm", f"s3://{bucket}/moved/{AWKWARD_NAMES[-1]}")
    assert len(read_bucket(s3, bucket)) == len(files) - 1
    done([f"key with {name}" for name in AWKWARD_NAMES] + ["mv --recursive"])


def test_large_objects_are_copied_and_moved(aws: Tool, s3: Any, bucket: str, done: Covered) -> None:
    s3.put_object(Bucket=bucket, Key="large", Body=LARGE, ContentType="text/x", Metadata={"one": "1"})
    aws("s3", "cp", f"s3://{bucket}/large", f"s3://{bucket}/copy")
    aws("s3", "mv", f"s3://{bucket}/copy", f"s3://{bucket}/moved")
    found = s3.get_object(Bucket=bucket, Key="moved")
    assert found["Body"].read() == LARGE
    assert found["ContentType"] == "text/x"
    assert found["Metadata"] == {"one": "1"}
    done(["cp in parts", "mv in parts"])


def test_many_keys_are_listed_and_deleted(
    aws: Tool, s3: Any, bucket: str, tmp_path: Path, done: Covered
) -> None:
    for n in range(1500):
        path = tmp_path / "many" / str(n // 500) / f"{n:04}"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(b"x")
    aws("s3", "cp", "--recursive", "--quiet", "many", f"s3://{bucket}/many")
    found = json.loads(aws("s3api", "list-objects-v2", "--bucket", bucket, "--prefix", "many/1/"))
    assert len(found["Contents"]) == 500
    assert aws("s3", "ls", f"s3://{bucket}/many/").split() == ["PRE", "0/", "PRE", "1/", "PRE", "2/"]
    assert len(aws("s3", "ls", "--recursive", f"s3://{bucket}").splitlines()) == 1500
    aws("s3", "rm", "--recursive", "--quiet", f"s3://{bucket}/many")
    assert read_bucket(s3, bucket) == {}
    done(["cp --recursive", "list 1,500 keys", "list with a delimiter", "rm --recursive"])


def test_metadata_ranges_and_conditions_work(
    aws: Tool, s3: Any, bucket: str, tmp_path: Path, done: Covered
) -> None:
    (tmp_path / "up").write_bytes(SMALL)
    aws("s3", "cp", "up", f"s3://{bucket}/key", "--metadata", "one=1,two=a b", "--content-type", "text/x")
    head = json.loads(aws("s3api", "head-object", "--bucket", bucket, "--key", "key"))
    assert head["Metadata"] == {"one": "1", "two": "a b"}
    assert head["ContentType"] == "text/x"
    get = ["s3api", "get-object", "--bucket", bucket, "--key", "key"]
    aws(*get, "--range", "bytes=10-19", "down")
    assert (tmp_path / "down").read_bytes() == SMALL[10:20]
    put = ["s3api", "put-object", "--bucket", bucket, "--body", "up", "--if-none-match", "*"]
    aws(*put, "--key", "once")
    refused = aws.attempt(*put, "--key", "once")
    assert refused.returncode == 254
    assert b"PreconditionFailed" in refused.stderr
    done(["metadata", "get ranged", "put if absent"])


def test_lifecycle_rules_come_back_as_they_were_put(aws: Tool, bucket: str, done: Covered) -> None:
    expiration = {"ID": "a", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 30}}
    rules = [expiration, {**expiration, "ID": "b", "Filter": {}, "Status": "Disabled"}]
    put = ["s3api", "put-bucket-lifecycle-configuration", "--bucket", bucket, "--lifecycle-configuration"]
    aws(*put, json.dumps({"Rules": rules}))
    found = json.loads(aws("s3api", "get-bucket-lifecycle-configuration", "--bucket", bucket))
    assert found["Rules"] == rules
    done(["lifecycle rules"])


def test_presigned_urls_are_read_by_anybody(
    aws: Tool, s3: Any, endpoint: Endpoint, bucket: str, done: Covered
) -> None:
    s3.put_object(Bucket=bucket, Key="a+b c/%41", Body=SMALL)
    url = aws("s3", "presign", f"s3://{bucket}/a+b c/%41").strip()
    assert fetch(url, endpoint.ca) == SMALL
    done(["presign"])


def test_checksums_are_stored_and_checked(
    aws: Tool, s3: Any, bucket: str, tmp_path: Path, done: Covered
) -> None:
    algorithms = ["CRC32C", "CRC64NVME", "SHA1", "SHA256"]
    (tmp_path / "up").write_bytes(LARGE)
    for algorithm in algorithms:
        aws("s3", "cp", "--checksum-algorithm", algorithm, "up", f"s3://{bucket}/{algorithm}")
        head = s3.head_object(Bucket=bucket, Key=algorithm, ChecksumMode="ENABLED")
        assert head[f"Checksum{algorithm}"]
    aws("s3", "cp", "--checksum-mode", "ENABLED", "--recursive", f"s3://{bucket}/", "down")
    assert read_tree(tmp_path / "down") == dict.fromkeys(algorithms, LARGE)
    done([f"checksum {algorithm}" for algorithm in algorithms])


def test_user_is_made_with_a_key_and_a_policy_and_removed(
    aws: Tool, s3: Any, bucket: str, tmp_path: Path, done: Covered
) -> None:
    s3.put_object(Bucket=bucket, Key="key", Body=SMALL)
    alice = ("--user-name", f"alice-{bucket}")
    aws("iam", "create-user", *alice)
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/*"}
    (tmp_path / "policy").write_text(json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
    aws("iam", "put-user-policy", *alice, "--policy-name", "read", "--policy-document", "file://policy")
    key = json.loads(aws("iam", "create-access-key", *alice))["AccessKey"]
    pair = {"AWS_ACCESS_KEY_ID": key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"]}
    as_alice = Tool(aws.command, {**aws.environment, **pair}, tmp_path)
    assert as_alice.attempt("s3", "cp", f"s3://{bucket}/key", "-").stdout == SMALL
    assert b"AccessDenied" in as_alice.attempt("s3", "ls", f"s3://{bucket}").stderr
    assert alice[1] in as_alice("sts", "get-caller-identity")
    aws("iam", "delete-access-key", *alice, "--access-key-id", key["AccessKeyId"])
    aws("iam", "delete-user-policy", *alice, "--policy-name", "read")
    aws("iam", "delete-user", *alice)
    assert alice[1] not in aws("iam", "list-users")
    done(["iam"])


def test_versions_are_locked_and_unlocked(aws: Tool, bucket: str, tmp_path: Path, done: Covered) -> None:
    (tmp_path / "up").write_bytes(SMALL)
    locked = f"{bucket}-locked"
    aws("s3api", "create-bucket", "--bucket", locked, "--object-lock-enabled-for-bucket")
    rule = "ObjectLockEnabled=Enabled,Rule={DefaultRetention={Mode=GOVERNANCE,Days=1}}"
    aws("s3api", "put-object-lock-configuration", "--bucket", locked, "--object-lock-configuration", rule)
    named = ["--bucket", locked, "--key", "key"]
    version = json.loads(aws("s3api", "put-object", *named, "--body", "up"))["VersionId"]
    one = [*named, "--version-id", version]
    retention = json.loads(aws("s3api", "get-object-retention", *one))["Retention"]
    assert retention["Mode"] == "GOVERNANCE"
    aws("s3api", "put-object-legal-hold", *one, "--legal-hold", "Status=ON")
    bypass = "--bypass-governance-retention"
    assert b"AccessDenied" in aws.attempt("s3api", "delete-object", *one, bypass).stderr
    aws("s3api", "put-object-legal-hold", *one, "--legal-hold", "Status=OFF")
    later = "Mode=GOVERNANCE,RetainUntilDate=2099-01-01T00:00:00Z"
    aws("s3api", "put-object-retention", *one, "--retention", later)
    assert b"AccessDenied" in aws.attempt("s3api", "delete-object", *one).stderr
    aws("s3api", "delete-object", *one, bypass)
    aws("s3", "rb", f"s3://{locked}")
    done(["object lock configuration", "retention", "legal hold", "bypass"])
