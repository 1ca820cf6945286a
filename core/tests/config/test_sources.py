"""The priority of sources: command line, BLEEPSTORE_* variables, file, MINIO_ROOT_* variables, default."""

import json
import typing
from pathlib import Path

import pytest
from bleepstore.config.loader import disabled_plugins, find_file
from bleepstore.config.tree import SettingsTree
from bleepstore.secret import Secret
from bleepstore.settings import ConfigError, GroupSettings, IamUserSettings


def test_command_line_wins_over_environment_over_file_over_default(load_text):
    text = "server: {port: 3}\nauth: {access_key: file, secret_key: file-secret}"
    variables = {"BLEEPSTORE_SERVER_PORT": "2"}
    assert load_text().settings.server.port == 9000
    assert load_text(text).settings.server.port == 3
    assert load_text(text, environ=variables).settings.server.port == 2
    assert load_text(text, environ=variables, overrides={"server.port": 1}).settings.server.port == 1


def test_settings_have_their_sources(load_text):
    loaded = load_text(
        "server:\n  port: 3\n  region: eu-west-1",
        environ={"BLEEPSTORE_SERVER_PORT": "2", "MINIO_ROOT_USER": "a", "MINIO_ROOT_PASSWORD": "b"},
        overrides={"server.workers": 1},
    )
    sources = {name: source.rpartition("/")[2] for name, source in loaded.settings.sources.items()}
    assert sources.pop("server.region").endswith(":3")
    assert sources == {
        "auth.access_key": "MINIO_ROOT_USER",
        "auth.secret_key": "MINIO_ROOT_PASSWORD",
        "server.port": "BLEEPSTORE_SERVER_PORT",
        "server.workers": "command line",
    }


def test_minio_variables_have_lower_priority_than_the_file(load_text):
    minio = {"MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": "password"}
    loaded = load_text(environ=minio)
    assert loaded.credentials
    assert loaded.settings.auth.access_key == "admin"
    assert loaded.settings.auth.secret_key.reveal() == "password"
    loaded = load_text("auth: {access_key: a, secret_key: b}", environ=minio)
    assert loaded.settings.auth.access_key == "a"
    loaded = load_text(environ={**minio, "BLEEPSTORE_AUTH_ACCESS_KEY": "c"})
    assert loaded.settings.auth.access_key == "c"


@pytest.mark.parametrize(
    ("environ", "message"),
    [
        ({"MINIO_ROOT_USER": "a"}, "MINIO_ROOT_USER: auth.access_key: set auth.secret_key too"),
        (
            {"BLEEPSTORE_AUTH_SECRET_KEY": "a"},
            "BLEEPSTORE_AUTH_SECRET_KEY: auth.secret_key: set auth.access_key too",
        ),
    ],
)
def test_half_a_key_pair_is_refused(load_text, environ, message):
    with pytest.raises(ConfigError) as caught:
        load_text(environ=environ)
    assert str(caught.value) == message


def samples() -> dict[str, tuple[str, object]]:
    """The text in a variable, and the expected value, for each setting."""
    policy = '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}'
    special: dict[str, tuple[str, object]] = {
        "metadata.engine": ("sqlite", "sqlite"),
        "storage.backend": ("local", "local"),
        "server.trusted_proxies": ("10.0.0.0/8, ::1", ("10.0.0.0/8", "::1")),
        "buckets": ("one-bucket,two-bucket", ("one-bucket", "two-bucket")),
        "users": (
            "app:app-secret:admin",
            (IamUserSettings(access_key="app", secret_key=Secret("app-secret"), rights=("admin",)),),
        ),
        "groups": ('{"team": {"rights": ["admin"]}}', {"team": GroupSettings(rights=("admin",))}),
        "policies": (f'{{"all": {policy}}}', {"all": policy}),
        "plugins.disabled": ("admin", ("admin",)),
        "auth.key_file": ("/keys/users", Path("/keys/users")),
        "encryption.kms": ("local", "local"),
        "encryption.root_key": ("ab" * 32, "ab" * 32),
        "encryption.root_key_file": ("/keys/root", Path("/keys/root")),
        "server.tls.certificate": (__file__, Path(__file__)),
        "server.tls.key": (__file__, Path(__file__)),
        "server.limits.header_bytes": ("9999", 9999),
        "server.limits.xml_bytes": ("99999", 99999),
        "server.workers": ("auto", "auto"),
        "data_dir": ("/x", Path("/x")),
        "lifecycle.day": ("10s", 10_000),
        "bucket_logging.interval": ("10s", 10_000),
        "bucket_logging.file_size": ("2KiB", 2048),
        "bucket_logging.backlog": ("2MiB", 2 * 1024**2),
        "notifications.targets": ("{}", {}),
        "server.websites": ('{"www.example.com": "site"}', {"www.example.com": "site"}),
        "server.public_url": ("https://s3.example.com", "https://s3.example.com"),
        "console.address": (":9100", ":9100"),
        "console.public_url": ("https://console.example.com", "https://console.example.com"),
    }
    found = {}
    for at, kind in SettingsTree({}).leaves.items():
        name = ".".join(at)
        plain: dict[object, tuple[str, object]] = {
            int: ("77", 77),
            bool: ("yes", True),
            str: ("text", "text"),
            tuple[str, ...]: ("a, b", ("a", "b")),
        }
        if typing.get_origin(kind) is typing.Literal:
            last = typing.get_args(kind)[-1]
            plain[kind] = (last, last)
        found[name] = special.get(name) or plain.get(kind, ("text", "text"))
    del found["auth.users"], found["encryption.root_kms_key"]
    return found


@pytest.mark.parametrize("name", sorted(samples()))
def test_every_key_can_be_set_by_a_variable(load_text, name):
    text, expected = samples()[name]
    variables = {"BLEEPSTORE_" + name.replace(".", "_").upper(): text}
    if name.startswith("server.tls."):
        variables = {f"BLEEPSTORE_SERVER_TLS_{half}": text for half in ("CERTIFICATE", "KEY")}
    if name in ("auth.access_key", "auth.secret_key"):
        variables = {f"BLEEPSTORE_AUTH_{half}_KEY": text for half in ("ACCESS", "SECRET")}
    if name in ("storage.cold_classes", "server.lenient"):
        variables["BLEEPSTORE_SERVER_FOR_TESTS"] = "yes"
    loaded = load_text(environ=variables)
    value = loaded.settings
    for part in name.split("."):
        value = getattr(value, part)
    assert (value.reveal() if isinstance(value, Secret) else value) == expected
    assert loaded.warnings == ()


def test_settings_of_plugins_can_be_set_by_variables(load_text):
    loaded = load_text(environ={"BLEEPSTORE_METADATA_SQLITE_PATH": "/x/m.db"})
    assert loaded.settings.sections["metadata.sqlite"].path == Path("/x/m.db")


def test_list_in_a_variable_is_json_or_separated_by_commas(load_text):
    for text in ('["a", "b"]', "a,b", " a , b ,"):
        assert load_text(environ={"BLEEPSTORE_SERVER_DOMAINS": text}).settings.server.domains == ("a", "b")
    assert load_text(environ={"BLEEPSTORE_SERVER_DOMAINS": ""}).settings.server.domains == ()


def test_users_variable_is_a_json_list(load_text):
    users = [{"access_key": "alice", "secret_key": "s1"}, {"access_key": "bob", "secret_key": "s2"}]
    loaded = load_text(environ={"BLEEPSTORE_AUTH_USERS": json.dumps(users)})
    assert [user.access_key for user in loaded.settings.auth.users] == ["alice", "bob"]
    assert loaded.settings.auth.users[1].secret_key.reveal() == "s2"


@pytest.mark.parametrize("text", ["alice:secret-12345", "{}", '"x"', "[", '[{"access_key": "secret-12345"'])
def test_error_for_invalid_users_variable_does_not_show_its_value(load_text, text):
    with pytest.raises(ConfigError, match=r"^BLEEPSTORE_AUTH_USERS: auth\.users: expected a list") as caught:
        load_text(environ={"BLEEPSTORE_AUTH_USERS": text})
    assert "secret-12345" not in str(caught.value)


def test_error_names_the_invalid_variable(load_text):
    with pytest.raises(ConfigError) as caught:
        load_text(environ={"BLEEPSTORE_SERVER_PORT": "x"})
    assert str(caught.value).startswith("BLEEPSTORE_SERVER_PORT: server.port: ")
    assert "whole number" in str(caught.value)
    assert '"x"' in str(caught.value)


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("BLEEPSTORE_SERVER_PROT", ", did you mean BLEEPSTORE_SERVER_PORT?"),
        ("BLEEPSTORE_PORT", ", did you mean BLEEPSTORE_SERVER_PORT?"),
    ],
)
def test_warning_for_unknown_variable_suggests_the_nearest_name(load_text, name, hint):
    assert load_text(environ={name: "1"}).warnings == (f"{name}: no such setting{hint}",)


@pytest.mark.parametrize(
    "name",
    ["BLEEPSTORE_ENDPOINT", "BLEEPSTORE_CONFIG", "BLEEPSTORE_E2E_EXISTING", "BLEEPSTORE_STORAGE_GCP_BUCKET"],
)
def test_variables_of_suites_and_absent_plugins_do_not_warn(load_text, name):
    assert load_text(environ={name: "x", "UNRELATED": "y"}).warnings == ()


# --- which file -------------------------------------------------------------------------------------


def test_configuration_file_is_chosen_by_option_then_variable_then_folder(tmp_path):
    assert find_file(None, {}, tmp_path) is None
    for name in ("bleepstore.toml", "bleepstore.yaml"):
        (tmp_path / name).write_text("")
        assert find_file(None, {}, tmp_path) == tmp_path / name
    assert find_file(None, {"BLEEPSTORE_CONFIG": "other.yaml"}, tmp_path) == Path("other.yaml")
    assert find_file(Path("mine"), {"BLEEPSTORE_CONFIG": "other.yaml"}, tmp_path) == Path("mine")


# --- plugins.disabled -------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("c.yaml", "plugins:\n  disabled: [admin, upkeep]"),
        ("c.yaml", "plugins:\n  disabled: admin, upkeep"),
        ("c.toml", '[plugins]\ndisabled = ["admin", "upkeep"]'),
    ],
)
def test_disabled_plugins_are_read_before_anything_else(tmp_path, name, text):
    path = tmp_path / name
    path.write_text(text)
    disabled = disabled_plugins(path, {})
    assert disabled.names == ("admin", "upkeep")
    assert disabled.source == f"{path}:2: plugins.disabled"


def test_disabled_plugins_variable_has_priority_over_the_file(tmp_path):
    path = tmp_path / "c.yaml"
    path.write_text("plugins: {disabled: [admin]}")
    disabled = disabled_plugins(path, {"BLEEPSTORE_PLUGINS_DISABLED": "local, upkeep"})
    assert disabled.names == ("local", "upkeep")
    assert disabled.source == "BLEEPSTORE_PLUGINS_DISABLED: plugins.disabled"
    assert disabled_plugins(path, {"BLEEPSTORE_PLUGINS_DISABLED": ""}).names == ()


def test_disabled_plugins_of_a_wrong_type_are_refused(tmp_path):
    path = tmp_path / "c.yaml"
    path.write_text("plugins: {disabled: 5}")
    with pytest.raises(ConfigError, match=r":1: plugins\.disabled: expected a list, found 5$"):
        disabled_plugins(path, {})


def test_minio_region_variable_has_lower_priority_than_the_file(load_text):
    assert load_text().settings.server.region == "any"
    assert load_text(environ={"MINIO_REGION": "eu-west-1"}).settings.server.region == "eu-west-1"
    both = {"MINIO_SITE_REGION": "eu-west-2", "MINIO_REGION": "eu-west-1"}
    assert load_text(environ=both).settings.server.region == "eu-west-2"
    assert load_text("server: {region: eu-west-3}", environ=both).settings.server.region == "eu-west-3"
