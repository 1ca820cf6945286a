"""A server whose keys are in HashiCorp Vault. Its token has the policy of ``docs/secure/encryption.md``."""

import pytest

from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.emulators.vault import DOCUMENTED_POLICY
from tests.support.encryption import ARN, KIB, MIB, content, key_file, refused

pytestmark = pytest.mark.system

SMALL = content(KIB)
LARGE = content(200 * KIB)
FAULT = "encrypted objects cannot be read or written"


@pytest.fixture
def token(vault):
    return vault.create_token(DOCUMENTED_POLICY)


@pytest.fixture
def transit(vault, token):
    """The section ``encryption``."""
    return {"kms": "transit", "transit": {"url": vault.url, "token": token, "timeout": "60s"}}


def kms(key=None):
    return {"ServerSideEncryption": "aws:kms", **({"SSEKMSKeyId": key} if key else {})}


def put(server, name, body=SMALL, **arguments):
    return server.s3.put_object(Bucket="vault", Key=name, Body=body, **arguments)


def wrappers(server):
    return set(server.rows("SELECT provider, provider_key FROM keys"))


def test_objects_are_written_copied_and_read_with_all_names_of_key(start, vault, transit):
    server = start(encryption=transit)
    key = vault.create_key()
    other = vault.create_key()
    objects = {"id": SMALL, "alias": LARGE, "arn": b""}
    for (name, body), key_id in zip(objects.items(), (key, f"alias/{key}", ARN + key), strict=True):
        assert put(server, name, body, **kms(key_id))["SSEKMSKeyId"] == ARN + key

    parts = [content(5 * MIB), SMALL]
    at = {"Bucket": "vault", "Key": "parts"}
    at["UploadId"] = server.s3.create_multipart_upload(**at, **kms(f"alias/{key}"))["UploadId"]
    uploaded = [
        {"PartNumber": n, "ETag": server.s3.upload_part(**at, PartNumber=n, Body=part)["ETag"]}
        for n, part in enumerate(parts, 1)
    ]
    completed = server.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": uploaded})
    assert completed["SSEKMSKeyId"] == ARN + key
    copied = server.s3.copy_object(Bucket="vault", Key="copy", CopySource="vault/alias", **kms(other))
    assert copied["SSEKMSKeyId"] == ARN + other

    server.restart()
    for name, body in {**objects, "parts": b"".join(parts), "copy": LARGE}.items():
        assert server.read("vault", name) == body
    assert wrappers(server) == {("transit", ARN + key), ("transit", ARN + other)}
    assert server.files_with(SMALL[:32], LARGE[:32], parts[0][:32]) == []


def test_unknown_key_is_refused_and_not_logged(start, vault, transit):
    server = start(encryption=transit)
    for key in ("bleepstore-missing", vault.create_key("forbidden-"), "../../sys/health", None):
        with refused(400, "KMS.NotFoundException") as caught:
            put(server, "object", **kms(key))
        assert str(vault.port) not in caught.value.response["Error"]["Message"]
    assert server.s3.list_objects_v2(Bucket="vault")["KeyCount"] == 0
    assert server.log_lines(FAULT) == []


@pytest.mark.full
def test_kms_key_is_default_and_kms_keys_limits_others(start, vault, transit):
    default, allowed, other = (vault.create_key() for _ in range(3))
    keys = {"kms_key": default, "kms_keys": ["bleepstore-missing", f"alias/{allowed}"]}
    server = start(encryption=transit | keys)
    assert put(server, "object", **kms())["SSEKMSKeyId"] == ARN + default
    for key in (default, allowed):
        assert put(server, "object", **kms(ARN + key))["SSEKMSKeyId"] == ARN + key
    with refused(403, "AccessDenied", "encryption.kms_keys"):
        put(server, "object", **kms(other))


@pytest.mark.full
def test_root_key_file_is_replaced_by_root_kms_key(start, vault, transit, tmp_path):
    """Vault has one of the KMS keys that clients named while the provider was ``local``."""
    file = {"root_key_file": str(key_file(tmp_path / "key"))}
    root = vault.create_key()
    known = vault.create_key()
    server = start(encryption=file | {"kms_keys": [known, "other"]})
    for name, arguments in {"s3": {}, "known": kms(known), "managed": kms(), "unknown": kms("other")}.items():
        put(server, name, LARGE, **arguments)

    server.restart(encryption=transit | file | {"root_kms_key": root})
    server.run("key", "rotate")
    assert wrappers(server) == {("transit", ARN + root), ("transit", ARN + known)}

    (tmp_path / "key").unlink()
    server.restart(encryption=transit | {"root_kms_key": root})
    assert put(server, "new", LARGE)["ServerSideEncryption"] == "AES256"
    assert "2 failed" in server.run("rekey", status=1)  # Vault does not have their keys
    for name in ("s3", "known", "managed", "unknown", "new"):
        assert server.read("vault", name) == LARGE
    assert server.log_lines(FAULT) == []


@pytest.mark.full
def test_old_version_of_key_is_not_needed_after_key_rotate(start, vault, transit):
    root = vault.create_key()
    key = vault.create_key()
    server = start(encryption=transit | {"root_kms_key": root})
    put(server, "s3")
    put(server, "kms", **kms(key))

    def require_version(version):
        for name in (root, key):
            vault.call("POST", f"transit/keys/{name}/config", min_decryption_version=version)

    for name in (root, key):
        vault.call("POST", f"transit/keys/{name}/rotate")
    require_version(2)  # too early
    server.restart()
    with refused(500, "InternalError"):
        server.read("vault", "kms")
    assert server.log_lines("too old")

    require_version(1)
    server.run("key", "rotate")
    require_version(2)
    server.restart()
    assert server.read("vault", "s3") == server.read("vault", "kms") == SMALL


@pytest.fixture
def filled(start, vault, transit, token, tmp_path):
    """A server with a token file, a plain object, an object under its root key, and one under ``kms_key``."""
    (tmp_path / "token").write_text(token)
    (tmp_path / "token").chmod(0o600)
    server = start()
    put(server, "plain")
    section = {"url": vault.url, "token_file": str(tmp_path / "token"), "timeout": "60s"}
    keys = {"root_kms_key": vault.create_key(), "kms_key": vault.create_key()}
    server.restart(encryption=transit | keys | {"transit": section})
    put(server, "s3")
    put(server, "kms", **kms())
    return server


def check_outage(server, reason, *secrets):
    server.restart()
    assert server.s3.list_objects_v2(Bucket="vault")["KeyCount"] == 3
    assert server.read("vault", "plain") == SMALL
    for name, arguments in {"s3": {}, "kms": kms()}.items():
        with refused(500, "InternalError") as reading:
            server.read("vault", name)
        with refused(500, "InternalError") as writing:
            put(server, name, b"other", **arguments)
        replies = f"{reading.value.response} {writing.value.response}"
        assert not [text for text in (*secrets, "encryption.transit") if text in replies]
    (line,) = server.log_lines(FAULT)
    assert "encryption.transit" in line
    assert reason in line
    assert not [text for text in (*secrets, "Traceback") if server.log_lines(text)]


def check_recovery(server):
    assert server.read("vault", "s3") == server.read("vault", "kms") == SMALL
    put(server, "s3")
    put(server, "kms", **kms())


@pytest.mark.full
def test_server_starts_without_vault_and_recovers(filled, vault, token):
    with vault.stopped():
        check_outage(filled, "no server is running there", token)
    check_recovery(filled)


@pytest.mark.full
def test_server_starts_with_wrong_token_and_recovers(filled, token, tmp_path):
    (tmp_path / "token").write_text("hvs.wrong-token")
    (tmp_path / "token").chmod(0o600)
    check_outage(filled, "rejected the token", "hvs.wrong-token")
    (tmp_path / "token").write_text(token)
    check_recovery(filled)


@pytest.mark.full
def test_admin_configuration_hides_token(start, vault, transit, token):
    server = start(encryption=transit)
    put(server, "object", **kms(vault.create_key()))
    keys = {"BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key}
    printed = run("admin", "configuration", "--endpoint", server.url, environ=keys)
    assert vault.url in printed
    assert token not in printed + server.log.read_text()
