"""A root key, a key provider or a key file that fails is a problem until its remedy is followed."""

import urllib.request

import boto3
import pytest
from bleepstore.kms import KeyUnavailable
from bleepstore.objects.encryption.root_keys import new_key
from bleepstore.secret import Secret
from bleepstore_upkeep.keys.transit import TokenState
from bleepstore_upkeep.keys.transit_settings import TransitSettings
from bleepstore_upkeep.keys.transit_token import TokenWatch

from tests.support.accounts import FIRST, Account
from tests.support.commands import run
from tests.support.emulators.vault import DOCUMENTED_POLICY
from tests.support.encryption import encrypting_server, key_file, refused
from tests.support.status_client import acknowledge, problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

HOUR = 3600
DAY = 86_400
EAGER_PROBES = "from bleepstore_upkeep.keys import key_problems\nkey_problems.PROBE_INTERVAL = 0\n"


@pytest.fixture
def file(tmp_path):
    return key_file(tmp_path / "root.key")


@pytest.fixture
def server(start, file):
    """It has a root key and an object."""
    server = start(encryption={"root_key_file": str(file)})
    server.s3.put_object(Bucket="vault", Key="old", Body=b"old")
    assert problems(server) == []
    return server


def kinds(server):
    return [problem["kind"] for problem in problems(server)]


def is_ready(server):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"{server.url}/_bleepstore/health/ready") as reply:
        return reply.status == 200


# --- the root key ---------------------------------------------------------------------------------------


def test_missing_wrong_or_exposed_root_key_is_a_problem_until_it_is_restored(server, file):
    key = file.read_text()
    for damage, reason in (
        (file.unlink, "No such file"),
        (lambda: file.write_text(new_key()), "restore the correct key"),
        (lambda: file.write_text(key[:20]), "line 1 is not a key"),
        (lambda: file.chmod(0o644), "chmod 600"),
    ):
        damage()
        problem = wait_for_problem(server, "root-key")
        assert problem["severity"] == "critical"
        assert kinds(server) == ["root-key"]
        assert reason in problem["text"]
        assert key[:20] not in str(problem)
        assert is_ready(server)
        file.write_text(key)
        file.chmod(0o600)
        wait_until_resolved(server)


@pytest.mark.full
def test_root_key_from_before_a_rotation_is_a_problem(server, file):
    outdated = file.read_text()
    run("key", "add", file)
    assert problems(server) == []
    server.run("key", "rotate")
    present = file.read_text().partition("\n")[0]
    file.write_text(outdated)
    with refused(500, "InternalError"):
        server.s3.put_object(Bucket="vault", Key="new", Body=b"new")
    assert "Restore the current root key" in wait_for_problem(server, "root-key")["remedy"]
    file.write_text(present)
    wait_until_resolved(server)
    server.s3.put_object(Bucket="vault", Key="new", Body=b"new")


@pytest.mark.full
def test_lost_setting_of_the_root_key_is_a_problem(server, file):
    server.restart(encryption={})
    assert "set encryption.root_key_file" in wait_for_problem(server, "root-key")["text"]
    server.restart(encryption={"root_key_file": str(file)})
    assert problems(server) == []


@pytest.mark.full
def test_missing_root_key_of_a_new_store_is_created(start, tmp_path):
    server = start(encryption={"root_key_file": str(tmp_path / "new.key")})
    assert "`bleepstore key create FILE`" in wait_for_problem(server, "root-key")["remedy"]
    run("key", "create", tmp_path / "new.key")
    wait_until_resolved(server)


@pytest.mark.full
def test_lost_root_key_is_a_loss_after_a_forced_rotation(server, file):
    lost = file.read_text()
    replacement = f"{new_key()}\n"
    file.write_text(replacement)
    assert "--force" in wait_for_problem(server, "root-key")["remedy"]
    server.run("key", "rotate", then=["--force"], status=1)
    assert wait_for_problem(server, "root-key-lost")["is_loss"]
    assert kinds(server) == ["root-key-lost"]

    file.write_text(replacement + lost)  # it is found again
    wait_until_resolved(server)
    file.write_text(replacement)
    wait_for_problem(server, "root-key-lost")
    acknowledge(server, "root-key-lost")
    assert problems(server) == []
    assert problems(server.restart()) == []


@pytest.mark.full
def test_store_that_encrypts_without_a_root_key_has_no_problem(start):
    server = start()
    server.s3.put_object(Bucket="vault", Key="object", Body=b"x", ServerSideEncryption="AES256")
    assert problems(server) == []


# --- the key file of users ------------------------------------------------------------------------------


@pytest.mark.full
def test_missing_or_wrong_key_file_of_users_is_a_problem_until_either_remedy(start):
    server = start()
    file = server.directory / "data.key"
    keys = {"aws_secret_access_key": FIRST.secret_key}
    iam = boto3.session.Session(FIRST.access_key, **keys).client(
        "iam", server.region, endpoint_url=server.url
    )
    iam.create_user(UserName="anna")
    assert problems(server) == []
    key = iam.create_access_key(UserName="anna")["AccessKey"]
    anna = server.client(Account(key["AccessKeyId"], key["SecretAccessKey"]))
    content = file.read_text()
    assert problems(server) == []

    file.unlink()
    with refused(403, "InvalidAccessKeyId"):
        anna.list_buckets()
    problem = wait_for_problem(server, "user-key-file")
    assert str(file) in problem["text"]
    assert "cannot sign" in problem["text"]
    assert ": anna." in problem["text"]
    assert is_ready(server)
    file.write_text(content)
    file.chmod(0o600)
    wait_until_resolved(server)

    file.write_text("another key of more than 32 characters\n")
    assert "user key NAME --remove ACCESS_KEY" in wait_for_problem(server, "user-key-file")["remedy"]
    connection = ("--endpoint", server.url, "--config", server.configure())
    run("user", "key", "anna", "--remove", key["AccessKeyId"], *connection)
    run("user", "key", "anna", *connection)
    wait_until_resolved(server)


# --- Vault ----------------------------------------------------------------------------------------------


def create_token(vault, **parameters):
    vault.call("POST", "sys/policies/acl/bleepstore", policy=DOCUMENTED_POLICY)
    reply = vault.call("POST", "auth/token/create", policies=["bleepstore"], no_parent=True, **parameters)
    return reply["auth"]["client_token"]


@pytest.fixture
def with_vault(vault, tmp_path):
    """``with_vault(SETTING=...)``: a server whose token is in the file ``token``."""
    (tmp_path / "token").write_text(create_token(vault, period="768h"))
    (tmp_path / "token").chmod(0o600)
    transit = {"url": vault.url, "token_file": str(tmp_path / "token"), "timeout": "60s"}
    server = encrypting_server(tmp_path / "server")
    server.prelude = EAGER_PROBES

    def start(**settings):
        server.settings = {
            **server.settings,
            "encryption": {"kms": "transit", "transit": transit, **settings},
        }
        server.start().s3.create_bucket(Bucket="vault")
        return server

    yield start
    server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.mark.full
@pytest.mark.system
@pytest.mark.parametrize("setting", ["root_kms_key", "kms_key", None])
def test_sealed_vault_is_a_problem_until_it_is_unsealed(with_vault, vault, setting):
    key = vault.create_key()
    server = with_vault(**({setting: key} if setting else {}))
    encryption = {} if setting == "root_kms_key" else {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": key}
    server.s3.put_object(Bucket="vault", Key="object", Body=b"x", **encryption)
    assert problems(server) == []
    with vault.sealed():
        problem = wait_for_problem(server, "key-provider")
        assert "Vault is sealed" in problem["text"]
        assert is_ready(server)
    wait_until_resolved(server)


@pytest.mark.full
@pytest.mark.system
def test_deleted_key_is_a_problem_only_if_it_is_in_the_settings(with_vault, vault):
    default = vault.create_key()
    other = vault.create_key()
    server = with_vault(kms_key=default)

    def delete(key):
        vault.call("POST", f"transit/keys/{key}/config", deletion_allowed=True)
        vault.call("DELETE", f"transit/keys/{key}")

    server.s3.put_object(
        Bucket="vault", Key="x", Body=b"x", ServerSideEncryption="aws:kms", SSEKMSKeyId=other
    )
    delete(other)
    assert problems(server) == problems(server) == []
    delete(default)
    assert default in wait_for_problem(server, "key-provider")["text"]
    vault.call("POST", f"transit/keys/{default}", type="aes256-gcm96")
    wait_until_resolved(server)


@pytest.mark.full
@pytest.mark.system
def test_token_near_its_end_or_ended_is_a_problem_until_it_is_replaced(with_vault, vault, tmp_path):
    server = with_vault(root_kms_key=vault.create_key())
    file = tmp_path / "token"

    def use(token):
        (tmp_path / "next").write_text(token)
        (tmp_path / "next").replace(file)
        return token

    def texts():
        return " ".join(problem["text"] for problem in problems(server))

    assert problems(server) == []
    token = use(create_token(vault, ttl="110s", renewable=False))
    problem = wait_for_problem(server, "vault-token")
    assert "expires at" in problem["text"]
    assert problem["severity"] == "warning"
    assert f"-orphan -period=768h -policy=POLICY`, and write it to {file}" in problem["remedy"]
    vault.call("POST", "auth/token/revoke", token=token)
    use(token)  # the server does not wait for its next renewal
    assert "is wrong or has expired" in wait_for_problem(server, "key-provider")["text"]
    wait_for(lambda: "The token cannot be renewed (" in texts())
    assert token not in texts()
    use(create_token(vault, period="768h"))
    wait_until_resolved(server)


@pytest.mark.parametrize(
    ("source", "is_renewable", "lifetime", "seconds", "is_problem"),
    [
        ("setting", True, 32 * DAY, 8 * DAY, False),
        ("setting", True, 32 * DAY, 6 * DAY, True),
        ("setting", False, HOUR, HOUR, True),
        ("setting", True, HOUR, HOUR, False),  # each renewal grants another hour
        ("setting", True, HOUR, HOUR // 2, True),
        ("file", True, 32 * DAY, 3 * DAY, True),
        ("file", False, HOUR, HOUR // 6, False),  # an agent replaces it
        ("file", False, HOUR, HOUR // 12, True),
        ("file", False, 300, 100, True),
    ],
)
def test_token_is_near_its_end_by_its_lifetime(source, is_renewable, lifetime, seconds, is_problem, tmp_path):
    token = {"token": Secret("token")} if source == "setting" else {"token_file": tmp_path / "token"}
    watch = TokenWatch(TransitSettings(url="https://vault.example", **token))
    state = TokenState(seconds, False, True, is_renewable, lifetime)
    watch.renewed(state)
    assert bool(watch.problems()) == is_problem
    watch.renewed(state._replace(is_periodic=True))
    assert not watch.problems()


def test_one_failed_renewal_is_not_a_problem():
    watch = TokenWatch(TransitSettings(url="https://vault.example", token=Secret("token")))
    watch.failed(KeyUnavailable("no answer"))
    assert not watch.problems()
    watch.failed(KeyUnavailable("no answer"))
    assert "set encryption.transit.token and restart" in watch.problems()[0].remedy
