"""mc, the command line that scripts for MinIO are written with."""

import sys
from collections.abc import Callable, Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import LARGE, SMALL, Tool, make_tree, read_bucket, read_tree


@pytest.fixture
def mc(environment: dict[str, str], endpoint: Endpoint, tmp_path: Path) -> Tool:
    """An alias named ``s3``, by the variable that mc reads."""
    host = endpoint.url.replace("://", f"://{endpoint.access_key}:{endpoint.secret_key}@")
    if endpoint.ca is not None:
        trusted = tmp_path / "mc/certs/CAs"
        trusted.mkdir(parents=True)
        (trusted / "ca.pem").write_bytes(Path(endpoint.ca).read_bytes())
    made = {**environment, "MC_CONFIG_DIR": str(tmp_path / "mc"), "MC_HOST_s3": host}
    return Tool([str(TOOLS / "programs/bin/mc")], made, tmp_path)


@pytest.mark.ci
def test_mc(
    mc: Tool, s3: Any, bucket: str, tmp_path: Path, covered: Callable[[str, Iterable[str]], None]
) -> None:
    target = f"s3/{bucket}"
    mc("ready", "s3")
    mc("mb", "--ignore-existing", target)
    mc("mb", "--ignore-existing", target)
    files = make_tree(tmp_path / "up")
    mc("mirror", "up", f"{target}/tree")
    assert read_bucket(s3, bucket, "tree/") == files
    mc("mirror", f"{target}/tree", "down")
    assert read_tree(tmp_path / "down") == files
    (tmp_path / "large").write_bytes(LARGE * 4)
    mc("cp", "--attr", "Cache-Control=max-age=60;colour=red", "large", f"{target}/large")
    head = s3.head_object(Bucket=bucket, Key="large")
    assert head["ContentLength"] == len(LARGE) * 4
    assert head["CacheControl"] == "max-age=60"
    assert {name.lower(): value for name, value in head["Metadata"].items()}["colour"] == "red"
    assert "large" in mc("ls", "--json", f"{target}/")
    assert mc.attempt("cat", f"{target}/large").stdout == LARGE * 4
    mc("anonymous", "set", "download", f"{target}/tree")
    assert "download" in mc("anonymous", "get", f"{target}/tree")
    mc("tag", "set", f"{target}/large", "kind=test")
    assert s3.get_object_tagging(Bucket=bucket, Key="large")["TagSet"] == [{"Key": "kind", "Value": "test"}]
    mc("ilm", "rule", "add", target, "--prefix", "logs/", "--expire-days", "30")
    mc("ilm", "rule", "add", target, "--tags", "a=1&b=2", "--noncurrent-expire-newer", "3")
    (first, _) = s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    assert first["Expiration"] == {"Days": 30}
    assert first["ID"] in mc("ilm", "rule", "ls", target)
    mc("ilm", "rule", "rm", target, "--all", "--force")
    mc("mv", f"{target}/large", f"{target}/moved")
    mc("rm", "--recursive", "--force", f"{target}/tree")
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["moved"]
    mc("rb", "--force", target)
    operations = [
        "ready",
        "mb",
        "mirror up",
        "mirror down",
        "cp",
        "ls",
        "cat",
        "anonymous",
        "tag",
        "ilm rule",
        "mv",
    ]
    covered("mc", [*operations, "rm --recursive", "rb --force"])


def test_mc_locks_and_unlocks(
    mc: Tool, bucket: str, tmp_path: Path, covered: Callable[[str, Iterable[str]], None]
) -> None:
    target = f"s3/{bucket}"
    (tmp_path / "file").write_bytes(b"x")
    mc("mb", "--with-lock", target)
    mc("retention", "set", "--default", "GOVERNANCE", "3d", target)
    assert "GOVERNANCE" in mc("retention", "info", "--default", target)
    mc("cp", "file", f"{target}/file")
    mc("legalhold", "set", f"{target}/file")
    mc("rm", f"{target}/file")
    everything = ["rm", "--recursive", "--versions", "--force", "--bypass", target]
    assert b"protected by object lock" in mc.attempt(*everything).stderr
    mc("legalhold", "clear", "--recursive", "--versions", target)
    mc(*everything)
    assert mc("ls", "--versions", target) == ""
    covered("mc", ["mb --with-lock", "retention", "legalhold", "rm --versions --bypass"])


def test_mc_works_with_a_chosen_key(
    mc: Tool,
    endpoint: Endpoint,
    s3: Any,
    bucket: str,
    covered: Callable[[str, Iterable[str]], None],
) -> None:
    """In MinIO, the access key is the name of the user, and the secret key is a password."""
    s3.create_bucket(Bucket=bucket)
    user = f"app.{bucket}"
    secret = "p@ss word+/=$1"
    add = [sys.executable, "-m", "bleepstore", "user", "add", user, "--access-key", user]
    keys = {
        "BLEEPSTORE_AUTH_ACCESS_KEY": endpoint.access_key,
        "BLEEPSTORE_AUTH_SECRET_KEY": endpoint.secret_key,
    }
    variables = {name: value for name, value in mc.environment.items() if not name.startswith("BLEEPSTORE_")}
    Tool(add, variables | keys, mc.folder)("--rights", f"read-write:{bucket}", stdin=secret.encode())
    mc("alias", "set", "app", endpoint.url, user, secret)
    mc("pipe", f"app/{bucket}/key", stdin=SMALL)
    assert read_bucket(s3, bucket) == {"key": SMALL}
    assert b"is not authorized" in mc.attempt("mb", f"app/{bucket}-other").stderr
    covered("mc", ["alias set with a chosen key"])


def test_mc_works_with_temporary_credentials(
    mc: Tool,
    endpoint: Endpoint,
    session_keys: dict[str, str],
    s3: Any,
    bucket: str,
    covered: Callable[[str, Iterable[str]], None],
) -> None:
    """Wire trap 198."""
    s3.create_bucket(Bucket=bucket)
    host = endpoint.url.replace("://", f"://{':'.join(session_keys.values())}@")
    mc = replace(mc, environment={**mc.environment, "MC_HOST_s3": host})
    (mc.folder / "file").write_bytes(SMALL)
    mc("cp", "file", f"s3/{bucket}/session/key")
    assert "key" in mc("ls", f"s3/{bucket}/session/")
    assert mc.attempt("cp", "file", f"s3/{bucket}/outside").returncode == 1
    assert read_bucket(s3, bucket) == {"session/key": SMALL}
    covered("mc", ["temporary credentials"])
