"""All commands choose their server and their credentials by one rule."""

import json
import re
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from uuid import uuid4

import pytest
from bleepstore.cli.main import main, parser_of

from tests.support.accounts import FIRST, SECOND
from tests.support.server import ServerProcess

ROOT_KEYS = {"access_key": FIRST.access_key, "secret_key": FIRST.secret_key}
PRIVATE_KEYS = {"access_key": "team", "secret_key": "the-secret-of-the-team"}
OF_OTHER_SERVERS = {"import", "export", "console", "conformance"}
"""In these commands, ``--endpoint`` names any S3 server."""
ARGUMENTS = {
    "admin quota": "lake",
    "admin explain": "alice s3:GetObject s3://lake/a",
    "batch acl": "lake --set private",
    "batch copy": "lake --to other",
    "batch delete": "lake --yes",
    "batch encrypt": "lake --key other",
    "batch legal-hold": "lake --set on",
    "batch retention": "lake --mode GOVERNANCE --until 1d",
    "batch tag": "lake --add a=b",
    "batch untag": "lake",
    "fork": "lake other",
    "mv": "s3://lake/a s3://lake/b",
    "presign": "s3://lake/a",
    "snapshot remove": "lake old --yes",
    "sql": "s3://lake/a.csv",
    "undo": "lake --to 1h",
}
"""The arguments of the commands for which a bucket name in each required place is not enough."""
READ_ONLY = {"Effect": "Allow", "Action": "s3:List*", "Resource": "*"}


class Service(HTTPServer):
    """An S3 service that records the headers of all requests, and refuses them."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Refusing)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests = []

    def signers(self) -> set[str]:
        signed = [headers["authorization"] for headers in self.requests if "authorization" in headers]
        return {text.partition("Credential=")[2].partition("/")[0] for text in signed}


class Refusing(BaseHTTPRequestHandler):
    def refuse(self):
        self.server.requests.append(self.headers)
        self.rfile.read(int(self.headers.get("content-length", 0)))
        body = b"<Error><Code>InvalidAccessKeyId</Code><Message>Unknown.</Message></Error>"
        self.send_response(403)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_HEAD = do_DELETE = refuse

    def log_message(self, *_):
        pass


def running_service():
    with Service() as service:
        thread = threading.Thread(target=service.serve_forever, args=(0.01,))
        thread.start()
        yield service
        service.shutdown()
        thread.join()


@pytest.fixture
def own():
    """Stands for the configured server."""
    yield from running_service()


@pytest.fixture
def other():
    """Stands for the server in ``AWS_ENDPOINT_URL``."""
    yield from running_service()


def configure(port, server=(), **sections):
    document = {"auth": ROOT_KEYS, "server": {"port": port, **dict(server)}, **sections}
    Path("bleepstore.yaml").write_text(json.dumps(document))


@pytest.fixture
def export(monkeypatch):
    def export(url=None, access_key="shell", secret_key="secret", token=None, **others):
        variables = {
            "AWS_ENDPOINT_URL": url,
            "AWS_ACCESS_KEY_ID": access_key,
            "AWS_SECRET_ACCESS_KEY": secret_key,
            "AWS_SESSION_TOKEN": token,
            **others,
        }
        for name, value in variables.items():
            if value is not None:
                monkeypatch.setenv(name, value)

    return export


@pytest.fixture(params=["user", "session"])
def restricted(request, new_user, new_session):
    """The access key, secret key and token of a caller that may change nothing."""
    if request.param == "user":
        user = new_user()
        return user.access_key, user.secret_key, None
    session = new_session(FIRST, READ_ONLY)
    return session.access_key, session.secret_key, session.token


def server_commands(parser=None):
    """The command lines of all commands that have ``--endpoint``."""
    parser = parser or parser_of(None)
    for inner in parser.subcommands.values():
        yield from server_commands(inner)
    if "--endpoint" in parser._option_string_actions and parser.command not in OF_OTHER_SERVERS:
        required = [action for action in parser._actions if action.required and not action.option_strings]
        values = [next(iter(action.choices or ["lake"])) for action in required]
        yield f"{parser.command} {ARGUMENTS.get(parser.command, ' '.join(values))}"


def test_every_command_uses_the_endpoint_and_the_keys_of_the_shell(own, other, export, capsys):
    configure(own.server_port)
    export(other.url, token="token", AWS_DEFAULT_REGION="eu-west-3")
    lines = list(server_commands())
    assert len(lines) > 40
    for line in lines:
        other.requests.clear()
        main(line.split())
        out, err = capsys.readouterr()
        assert own.requests == [], line
        if line.startswith("presign"):
            assert out.startswith(other.url)
            assert "X-Amz-Credential=shell%2F" in out
            assert "X-Amz-Security-Token=token" in out
        elif line.startswith("health"):
            assert len(other.requests) == 1
        else:
            assert other.signers() == {"shell"}, f"{line}: {err}"
            assert "/eu-west-3/" in other.requests[0]["authorization"], line
            assert other.requests[0]["x-amz-security-token"] == "token", line


def test_every_command_prefers_the_configuration_on_its_command_line(own, other, export, capsys):
    configure(own.server_port)
    export(other.url)
    for line in server_commands():
        own.requests.clear()
        main([*line.split(), "--config", "bleepstore.yaml"])
        out = capsys.readouterr().out
        assert other.requests == [], line
        assert own.requests or out.startswith(own.url), line
        assert own.signers() <= {FIRST.access_key}, line


def test_only_the_rule_reads_the_variables_and_the_endpoint_option():
    """A command that has no ``--endpoint`` would escape the tests above."""
    root = Path(__file__).parents[3]
    sources = [*root.glob("core/src/bleepstore/cli/*.py"), *root.glob("plugins/*/src/**/*.py")]
    reading = re.compile(r"""environ(\.get\(|\[)"AWS_(ENDPOINT_URL|ACCESS_KEY_ID)|options\.endpoint\b""")
    readers = {path.stem for path in sources if reading.search(path.read_text())}
    of_other_servers = {"cloud_source", "s3_endpoint", "other_server", "conformance_command"}
    of_test_tools = {"target", "botocore_credentials"}
    assert readers - of_other_servers - of_test_tools == {"chosen_server", "shell_keys", "health"}


def test_data_directory_chooses_server_and_credentials(server, other, export):
    export(other.url)
    assert main(["health", str(server.data)]) == 0
    assert main(["status", str(server.data)]) != 2
    assert other.requests == []


def test_commands_find_the_port_of_the_configured_store(server, own):
    configure(own.server_port, data_dir=str(server.data))
    assert main(["user", "list"]) == 0
    assert main(["health"]) == 0
    assert own.requests == []


@pytest.mark.parametrize("way", ["variable", "option", "both", "neither", "backup", "another name"])
def test_restricted_shell_cannot_empty_a_bucket(server, other, s3, bucket, restricted, export, capsys, way):
    s3.put_object(Bucket=bucket, Key="kept")
    backup = {"backup": {"to": "s3://offsite/store", "key_file": "key"}} if way == "backup" else {}
    configure(server.port, **backup)
    urls = {"variable": server.url, "both": server.url, "backup": other.url, "another name": other.url}
    export(urls.get(way), *restricted)
    option = ["--endpoint", server.url] if way in ("option", "both", "another name") else []

    assert main(["batch", "delete", bucket, "--yes", *option]) == 2

    assert "AccessDenied" in capsys.readouterr().err
    s3.head_object(Bucket=bucket, Key="kept")


@pytest.mark.parametrize("way", ["default profile", "named profile", "profile without an endpoint"])
def test_restricted_profile_cannot_empty_a_bucket(server, s3, bucket, restricted, export, capsys, way):
    s3.put_object(Bucket=bucket, Key="kept")
    configure(server.port)
    access_key, secret_key, token = restricted
    profile = "default" if way == "default profile" else "viewer"
    lines = [f"[{profile}]", f"aws_access_key_id = {access_key}", f"aws_secret_access_key = {secret_key}"]
    if token:
        lines.append(f"aws_session_token = {token}")
    Path("credentials").write_text("\n".join(lines))
    url = None if way == "profile without an endpoint" else server.url
    named = None if way == "default profile" else profile
    export(url, None, None, AWS_PROFILE=named, AWS_SHARED_CREDENTIALS_FILE="credentials")

    assert main(["batch", "delete", bucket, "--yes"]) == 2

    assert "AccessDenied" in capsys.readouterr().err
    s3.head_object(Bucket=bucket, Key="kept")


@pytest.mark.parametrize("variable", ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"])
def test_profile_for_this_server_without_keys_is_not_replaced_by_root(own, export, capsys, variable):
    configure(own.server_port)
    Path("config").write_text(f"[profile viewer]\nendpoint_url = {own.url}\ncredential_process = get-keys")
    export(None, None, None, AWS_CONFIG_FILE="config", **{variable: "viewer"})
    assert main(["user", "list"]) == 2
    assert own.requests == []
    assert "export-credentials" in capsys.readouterr().err


@pytest.mark.parametrize("section", ["profile viewer", 'profile "viewer"'])
def test_endpoint_of_a_profile_chooses_the_server(own, other, export, section):
    configure(own.server_port)
    keys = "aws_access_key_id = viewer\naws_secret_access_key = secret"
    Path("config").write_text(f"[{section}]\nendpoint_url = {other.url}\n{keys}")
    export(None, None, None, AWS_CONFIG_FILE="config", AWS_PROFILE="viewer")
    assert main(["batch", "delete", "lake", "--yes"]) == 2
    assert own.requests == []
    assert other.signers() == {"viewer"}


@pytest.mark.parametrize("profile", ["other-node", "misspelled"])
def test_unusable_profile_is_not_replaced_by_root(own, other, export, capsys, profile):
    configure(own.server_port)
    Path("config").write_text(f"[profile other-node]\nendpoint_url = {other.url}\ncredential_process = keys")
    export(None, None, None, AWS_CONFIG_FILE="config", AWS_PROFILE=profile)
    assert main(["batch", "delete", "lake", "--yes"]) == 2
    assert own.requests == other.requests == []
    assert f"the profile {profile}" in capsys.readouterr().err


def test_two_profiles_are_refused(own, export):
    configure(own.server_port)
    Path("config").write_text("[profile work]\n[profile viewer]")
    export(None, None, None, AWS_CONFIG_FILE="config", AWS_PROFILE="work", AWS_DEFAULT_PROFILE="viewer")
    assert main(["user", "list"]) == 2
    assert own.requests == []


def test_profile_for_aws_does_not_disturb_commands(server, export):
    configure(server.port)
    Path("config").write_text("[profile work]\nsso_session = company")
    export(None, None, None, AWS_PROFILE="work", AWS_CONFIG_FILE="config")
    assert main(["user", "list"]) == 0


def test_removed_key_for_the_public_url_is_not_replaced_by_root(server, export, capsys):
    configure(server.port, {"public_url": "https://s3.example.com"})
    export("https://s3.example.com", "removed-key")
    assert main(["user", "list", "--endpoint", server.url]) == 2
    assert "--config" in capsys.readouterr().err


def test_keys_are_not_replaced_by_root_if_the_server_does_not_say_whose_they_are(own, export, capsys):
    configure(own.server_port)
    export()
    main(["user", "list"])
    assert "Credential=shell/" in own.requests[-1]["authorization"]
    assert main(["presign", "put", "s3://lake/a"]) == 2
    assert capsys.readouterr().out == ""


def test_endpoint_option_and_keys_need_no_secret_of_the_configuration(server, export):
    configure(server.port, auth={"access_key": "root", "secret_key": "${ROOT_SECRET}"})
    export(None, FIRST.access_key, FIRST.secret_key)
    assert main(["user", "list", "--endpoint", server.url]) == 0


@pytest.mark.parametrize("line", ["user list", "conformance"])
def test_root_credentials_in_variables_do_not_replace_those_of_the_shell(other, export, line):
    export(other.url, BLEEPSTORE_AUTH_ACCESS_KEY="root", BLEEPSTORE_AUTH_SECRET_KEY="the-secret-of-root")
    main(line.split())
    assert other.signers() == {"shell"}


def test_refused_keys_are_not_replaced_by_the_default_credentials(other, export):
    export(other.url)
    assert main(["user", "list"]) == 2
    assert other.signers() == {"shell"}


def test_second_account_keeps_its_keys_without_an_endpoint(server, s3, bucket, export, capsys):
    configure(server.port)
    export(None, SECOND.access_key, SECOND.secret_key)
    assert main(["find", bucket]) == 2
    assert "AccessDenied" in capsys.readouterr().err


@pytest.mark.parametrize("token", [None, "token-of-aws"])
def test_keys_for_aws_do_not_disturb_commands(server, export, capsys, token):
    configure(server.port)
    export(None, "AKIAIOSFODNN7EXAMPLE", token=token)
    assert main(["user", "list"]) == 0
    assert "configured credentials" in capsys.readouterr().err


def test_endpoint_option_gets_no_keys_of_another_server(own, other, export):
    export(other.url, token="token")
    main(["user", "list", "--endpoint", own.url])
    assert own.signers() == {"bleepstore"}
    assert not any("x-amz-security-token" in headers for headers in own.requests)
    assert other.requests == []


def test_endpoint_option_without_a_configuration_uses_the_keys_of_the_shell(own, export):
    export()
    main(["user", "list", "--endpoint", own.url])
    assert "Credential=shell/" in own.requests[-1]["authorization"]


def test_endpoint_for_s3_has_priority(own, other, export):
    export(own.url, AWS_ENDPOINT_URL_S3=other.url)
    main(["user", "list"])
    assert own.requests == []
    assert other.signers() == {"shell"}


def test_file_in_the_current_folder_signs_nothing_for_another_server(own, other, export, capsys):
    configure(own.server_port, auth=PRIVATE_KEYS)
    export(other.url, None, None)
    assert main(["user", "list"]) == 2
    assert other.requests == []
    assert f"--endpoint {other.url}" in capsys.readouterr().err


def test_endpoint_without_keys_can_name_the_configured_server(own, export):
    configure(own.server_port, auth=PRIVATE_KEYS)
    export(f"{own.url}/", None, None)
    main(["user", "list"])
    assert own.signers() == {"team"}


@pytest.mark.parametrize("variable", ["AWS_PROFILE", "AWS_ACCESS_KEY_ID"])
def test_unusable_credentials_are_not_replaced_by_root(own, export, capsys, variable):
    configure(own.server_port)
    export(own.url, None, None, **{variable: "viewer"})
    assert main(["user", "list"]) == 2
    assert own.requests == []
    assert variable in capsys.readouterr().err


def upstream_sections(url):
    return {
        "gateway": {"storage": {"backend": "aws", "aws": {"bucket": "upstream"}}},
        "gateway with its URL": {"storage": {"backend": "aws", "aws": {"bucket": "b", "endpoint_url": url}}},
        "backup": {"backup": {"to": "s3://offsite/store", "key_file": "key"}},
        "kms": {"encryption": {"kms": "aws"}},
    }


@pytest.mark.parametrize("user", upstream_sections(""))
@pytest.mark.parametrize("line", ["health", "user list", "status"])
def test_variables_of_a_gateway_or_a_backup_are_ignored(own, other, export, user, line):
    configure(own.server_port, **upstream_sections(other.url)[user])
    export(other.url)
    main(line.split())
    assert other.requests == []
    assert own.requests
    assert own.signers() <= {FIRST.access_key}


def test_gateway_from_a_command_line_is_recognized_by_its_store(own, other, export):
    configure(own.server_port, data_dir="state")
    record = {"settings": {"storage.backend": ["aws", "command line"]}}
    Path("state/status").mkdir(parents=True)
    Path("state/status/server.json").write_text(json.dumps(record))
    Path("state/metadata.db").touch()
    export(other.url)
    main(["user", "list"])
    assert other.requests == []


@contextmanager
def running(server):
    try:
        yield server.start()
    finally:
        server.kill()


def gateway_from_a_command_line(folder, upstream):
    """A server with the data directory ``folder``, whose provider is only in its variables."""
    variables = {
        "AWS_ENDPOINT_URL": upstream.url,
        "AWS_ACCESS_KEY_ID": FIRST.access_key,
        "AWS_SECRET_ACCESS_KEY": FIRST.secret_key,
        "AWS_DEFAULT_REGION": upstream.region,
    }
    bucket = f"provider-{uuid4()}"
    upstream.s3.create_bucket(Bucket=bucket)
    arguments = ["serve", str(Path(folder).absolute()), "--files", f"s3://{bucket}", "--port", "0"]
    logs = Path(f"logs-of-{folder}").absolute()
    return running(ServerProcess(logs, arguments=arguments, environ=variables))


def test_gateway_in_the_current_folder_is_not_mistaken_for_its_provider(server, export, capsys):
    with gateway_from_a_command_line("state", server) as gateway:
        export(server.url, FIRST.access_key, FIRST.secret_key)
        assert main(["user", "add", "for-the-gateway", "--rights", "read-only", "--json"]) == 0
        assert json.loads(capsys.readouterr().out)["endpoint"] == gateway.url

        with gateway_from_a_command_line("second", server):
            assert main(["user", "list"]) == 2
            assert "second and state" in capsys.readouterr().err

    assert main(["user", "add", "for-the-gateway", "--rights", "read-only"]) == 2
    assert main(["user", "list", "--endpoint", server.url]) == 0
    assert "for-the-gateway" not in capsys.readouterr().out


@pytest.mark.parametrize("place", ["variable", "setting"])
def test_only_the_endpoint_of_a_running_backup_is_ignored(own, other, export, tmp_path, place):
    """Here, ``own`` is the target of the backups, and ``other`` is another node."""
    keys = {"AWS_ACCESS_KEY_ID": "backup", "AWS_SECRET_ACCESS_KEY": "secret"}
    variables = keys | ({"AWS_ENDPOINT_URL": own.url} if place == "variable" else {})
    assert main(["key", "create", "backup.key"]) == 0
    backup = {"to": "s3://offsite/store", "key_file": str(Path("backup.key").absolute())}
    backup |= {"aws": {"endpoint_url": own.url}} if place == "setting" else {}
    with running(ServerProcess(tmp_path / "node", settings={"backup": backup}, environ=variables)) as node:
        configure(node.port, data_dir=str(node.data), backup=backup)

        export(other.url, "removed-key")
        assert main(["user", "list"]) == 2
        assert other.signers() == {"removed-key"}

        export(own.url, "viewer-of-the-target")
        assert main(["user", "list"]) == 2

        export(own.url, "backup")
        assert main(["user", "list"]) == 0


def test_variables_apply_if_the_backup_has_another_service(own, other, export):
    backup = {"to": "s3://offsite/store", "key_file": "key", "aws": {"endpoint_url": own.url}}
    configure(own.server_port, backup=backup)
    export(other.url)
    main(["user", "list"])
    assert own.requests == []
    assert other.signers() == {"shell"}


def test_shell_needs_no_secret_of_the_configuration(server, own, export):
    configure(own.server_port, auth={"access_key": "root", "secret_key": "${ROOT_SECRET}"})
    export(server.url, FIRST.access_key, FIRST.secret_key)
    assert main(["user", "list"]) == 0


def test_suggested_command_does_not_switch_to_root(server, export, capsys):
    configure(server.port)
    export(server.url, FIRST.access_key, FIRST.secret_key)
    assert main(["user", "session", "alice"]) == 2
    assert "--config" not in capsys.readouterr().err


@pytest.mark.parametrize("has_variables", [False, True])
def test_links_and_new_keys_have_the_public_url(server, name, export, capsys, has_variables):
    configure(server.port, {"public_url": "https://s3.example.com/"})
    if has_variables:
        export(server.url, FIRST.access_key, FIRST.secret_key)
    assert main(["presign", "s3://lake/a"]) == 0
    assert capsys.readouterr().out.startswith("https://s3.example.com/lake/a?")
    assert main(["user", "add", name, "--rights", "read-only", "--json"]) == 0
    assert json.loads(capsys.readouterr().out)["endpoint"] == "https://s3.example.com"


def test_link_for_another_address_does_not_get_the_public_url(own, other, export, capsys):
    configure(own.server_port, {"public_url": "https://s3.example.com"})
    assert main(["presign", "s3://lake/a", "--endpoint", own.url]) == 0
    assert capsys.readouterr().out.startswith(own.url)
    export(other.url)
    assert main(["presign", "s3://lake/a"]) == 0
    assert capsys.readouterr().out.startswith(other.url)
