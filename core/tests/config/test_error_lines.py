"""Each wrong setting is reported with its file and line. The settings come from the schema."""

import asyncio
import json
import re
import socket
import tomllib
from copy import deepcopy
from functools import partial
from pathlib import Path

import pytest
import yaml
from bleepstore.app import create_app
from bleepstore.cli import launcher
from bleepstore.config.loader import load
from bleepstore.config.parsing.file import dotted
from bleepstore.config.parsing.mistakes import Mistakes
from bleepstore.config.parsing.toml_lines import toml_lines
from bleepstore.settings import ConfigError

from tests.support.repository import ROOT
from tests.support.runs.chance import rounds

pytestmark = pytest.mark.usefixtures("empty_folder")

SCHEMA = json.loads((ROOT / "schemas/bleepstore.schema.json").read_text())
URL = "http://127.0.0.1:1"
"""No test connects to it."""
KEYS = {"access_key": "another", "secret_key": "another-secret"}
VALID = {
    "auth": {"access_key": "first", "secret_key": "first-secret"},
    "auth.users[0]": {"access_key": "second", "secret_key": "second-secret"},
    "auth.users[1]": KEYS,
    "backup": {"to": "s3://backups", "key_file": "backup.key"},
    "buckets[0]": "first",
    "encryption.transit": {"url": URL, "token": "token"},
    "notifications.targets.amqp": {"type": "amqp", "url": "amqp://127.0.0.1:1", "routing_key": "jobs"},
    "notifications.targets.nats": {"type": "nats", "url": "nats://127.0.0.1:1", "subject": "jobs"},
    "notifications.targets.sqs": {"type": "sqs", "queue_url": URL},
    "notifications.targets.webhook": {"type": "webhook", "url": URL},
    "replication.targets.entry": {"endpoint": URL, **KEYS},
    "storage.aws": {"bucket": "upstream"},
    "storage.azure": {"container": "upstream"},
    "storage.files": {"path": "share"},
    "storage.gcp": {"bucket": "upstream"},
    "users[0]": "ann:secret-of-ann:read-only",
    "users[1]": KEYS,
    "users[1].keys[0]": {"access_key": "third", "secret_key": "third-secret"},
    "users[1].keys[1]": {"access_key": "fourth", "secret_key": "fourth-secret"},
}
"""The other values that a section needs, and the first items of lists of sections."""
FIRST_ITEMS = {"trusted_proxies": "10.0.0.1", "disabled": "undo", "rights": "read-only", "sources": "photos"}
WRONG = ("in valid/", "", -1, "0s", 0, 1 << 62, True)
"""Each is wrong for some settings."""
NEVER_VALID = [[1.5]]


def settings_in(schema, at=()):
    """The paths of all sections, settings, entries of maps, and second items of lists."""
    if at:
        yield at
    if kinds := schema.get("allOf"):
        for kind in kinds:
            own = {name: one for name, one in kind["then"]["properties"].items() if one is not True}
            name = kind["if"]["properties"]["type"]["const"]
            yield from settings_in({"properties": schema["properties"] | own}, (*at[:-1], name))
        return
    for variant in (schema, *schema.get("anyOf", ())):
        for name, inner in variant.get("properties", {}).items():
            yield from settings_in(inner, (*at, name))
        if isinstance(inner := variant.get("additionalProperties"), dict):
            yield from settings_in(inner, (*at, "entry"))
        if "items" in variant:
            yield from settings_in(variant["items"], (*at, "[1]"))


SETTINGS = list(settings_in(SCHEMA))
MARK = "wrong-value"


def document(at, depth=0):
    """A valid configuration, except that :data:`MARK` is at this path."""
    if depth == len(at):
        return MARK
    if at[depth] == "[1]":
        first = VALID.get(dotted((*at[:depth], "[0]")), FIRST_ITEMS.get(at[depth - 1], "valid"))
        return [deepcopy(first), document(at, depth + 1)]
    section = deepcopy(VALID.get(dotted(at[:depth]), {}))
    if at[depth].endswith("_file"):
        section.pop(at[depth].removesuffix("_file"), None)
    if at[0] == "users" and "groups" in at and not depth:
        section["groups"] = {"valid": {}}
    section.pop(at[depth], None)
    return section | {at[depth]: document(at, depth + 1)}


def as_toml(tree, table=()):
    """Sections are tables, and each item of a list has its own line."""

    def is_tables(value):
        return isinstance(value, list) and all(isinstance(item, dict) for item in value)

    def inline(value):
        if isinstance(value, dict):
            return "{" + ", ".join(f"{name} = {inline(item)}" for name, item in value.items()) + "}"
        if isinstance(value, list):
            return "[\n" + "".join(f"  {inline(item)},\n" for item in value) + "]"
        return json.dumps(value)

    values = ""
    tables = ""
    for name, value in tree.items():
        header = ".".join((*table, name))
        if isinstance(value, dict):
            tables += f"[{header}]\n{as_toml(value, (*table, name))}"
        elif is_tables(value):
            tables += "".join(f"[[{header}]]\n{as_toml(item, (*table, name))}" for item in value)
        else:
            values += f"{name} = {inline(value)}\n"
    return values + tables


def with_value(at, value, *, toml=False):
    """The text of a configuration with this value, and the line of the value."""
    text = "# comment\n" + (as_toml if toml else partial(yaml.safe_dump, sort_keys=False))(document(at))
    return re.sub(f'"?{MARK}"?', json.dumps(value), text), text.partition(MARK)[0].count("\n") + 1


@pytest.fixture(autouse=True)
def client_libraries(monkeypatch):
    monkeypatch.setattr("bleepstore_features.notifications.settings._require_library", lambda *_, **__: None)


@pytest.mark.parametrize("toml", [False, True], ids=["yaml", "toml"])
def test_wrong_value_of_each_setting_is_reported_with_its_line(load_text, toml):
    mistakes = []
    for at in SETTINGS:
        for value in (NEVER_VALID, *rounds(() if toml else WRONG[:2], WRONG)):
            text, line = with_value(at, value, toml=toml)
            try:
                load_text(text, toml=toml)
            except ConfigError as error:
                if not re.match(rf"c\.\w+:{line}: {at[0]}", str(error)):
                    mistakes.append(f"{dotted(at)} = {value!r} in line {line}: {error}")
            else:
                assert value is not NEVER_VALID, at
    assert not mistakes, "\n".join(mistakes)


def test_collecting_a_single_error_gives_the_same_message(load_text, choices):
    for at in rounds(SETTINGS[::5], SETTINGS):
        for value in (NEVER_VALID, "${ABSENT}", *rounds(WRONG[:1], WRONG)):
            text, _ = with_value(at, value)
            expected = []
            try:
                load_text(text)
            except ConfigError as error:
                expected = [str(error)]

            mistakes = Mistakes()
            load(Path("c.yaml"), environ={}, choices=choices, mistakes=mistakes)
            assert mistakes.in_order() == expected, text


@pytest.fixture
def serve(run, monkeypatch):
    """Runs ``bleepstore serve`` with a configuration until it has started. Returns its last line."""

    async def start(settings, plugins):
        app = create_app(settings, plugins)
        await app.start()
        await app.stop()

    def start_only(settings, plugins, sockets, *_):
        for listening in sockets:
            listening.close()
        asyncio.run(start(settings, plugins))
        return 0

    def serve(text, *options):
        Path("c.yaml").write_text(text)
        code, _, err = run("serve", "--config", "c.yaml", "--console-address", "off", *options)
        return err.splitlines()[-1] if code else ""

    monkeypatch.setattr(launcher.startup, "run", start_only)
    monkeypatch.setattr(launcher.logs, "configure", lambda **_: None)
    monkeypatch.setattr(launcher, "use_one_heap", lambda: None)
    Path("file").write_text("text")
    return serve


@pytest.mark.full
def test_each_setting_that_stops_the_start_is_reported_with_its_line(serve, monkeypatch, tmp_path):
    # These would make the server use the network.
    skipped = re.compile(r"server\.(host|port)|console|backup|notifications|replication|encryption\.transit")
    mistakes = []
    for number, at in enumerate(at for at in SETTINGS if not skipped.match(dotted(at))):
        (folder := tmp_path / str(number)).mkdir()
        monkeypatch.chdir(folder)
        (folder / "file").write_text("text")
        for value in ("file", "file/below", -1):
            text, line = with_value(at, value)
            error = serve(text, "--port", "0")
            if error and not error.startswith(f"bleepstore: c.yaml:{line}: "):
                mistakes.append(f"{dotted(at)} = {value!r} in line {line}: {error}")
    assert not mistakes, "\n".join(mistakes)


LATE = {
    "dialect": "server:\n  region: home\n  dialect: other #",
    "data_dir": "metrics: {}\ndata_dir: file #",
    "plugin": "plugins:\n  disabled:\n  - undo\n  - other #",
    "exposed": "server:\n  region: home\n  host: 0.0.0.0 #",
    "folder": "storage:\n  backend: files\n  files:\n    read_only: true\n    path: absent #",
    "bucket": "storage: {backend: files, files: {path: share}}\nbuckets:\n- first\n- second:\n"
    "    quota: 1GiB\n    keep_deleted: 1d #",
    "no cluster": "data_dir: data\nmetadata:\n  engine: raft #",
    "no secret": "metadata: {engine: raft}\ncluster: #\n  bind_addr: node:7000",
    "address": "metadata: {engine: raft}\ncluster:\n  zone: a\n  bind_addr: node #",
    "two settings": "metadata: {engine: raft}\ncluster: {bind_addr: '127.0.0.1:1'}\n"
    "storage:\n  replicas: 0 #",
}
"""Configurations that are refused only after they were read. The line at fault ends with ``#``."""


@pytest.mark.parametrize("text", LATE.values(), ids=LATE)
def test_error_at_the_start_is_reported_with_its_line(serve, text):
    Path("share").mkdir()
    line = text.partition("#")[0].count("\n") + 1
    assert serve(text, "--port", "0").startswith(f"bleepstore: c.yaml:{line}: ")


def test_port_in_use_is_reported_with_its_line(serve, monkeypatch):
    monkeypatch.setattr("bleepstore.server.sockets.PORT_TIMEOUT", 0)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        error = serve(f"server:\n  host: 127.0.0.1\n  port: {taken.getsockname()[1]}")
    assert error.startswith("bleepstore: c.yaml:3: server.port: 127.0.0.1:")


@pytest.mark.parametrize(
    ("message", "source"),
    [
        ("storage.aws: The config profile (office) could not be found", "c.yaml:4: "),
        ("storage.aws: Unable to locate credentials", "c.yaml:2: "),
        ("bucket upstream: does not exist", "c.yaml:3: storage.aws.bucket: "),
        ("cluster: the address 'second' must be host:port", "c.yaml:8: "),
    ],
)
def test_message_of_a_plugin_gets_the_line_of_the_value_that_it_quotes(load_text, message, source):
    text = "storage:\n  aws:\n    bucket: upstream\n    profile: office\n"
    loaded = load_text(f"{text}cluster:\n  peers:\n  - first:7000\n  - second")
    assert loaded.with_source(message) == source + message


@pytest.mark.parametrize("selected_by", ["file", "variable", "command line"])
@pytest.mark.parametrize(
    ("backend", "message", "source"),
    [
        ("aws", "bucket my-backing-bucket: HTTP 404", "c.yaml:19: storage.aws.bucket: "),
        ("gcp", "bucket my-backing-bucket: HTTP 404", "c.yaml:22: storage.gcp.bucket: "),
        ("azure", "container my-container: HTTP 404", "c.yaml:25: storage.azure.container: "),
        ("gcp", "storage.gcp: Your default credentials were not found", "c.yaml:21: "),
        ("local", "bucket my-backing-bucket: HTTP 404", ""),
        pytest.param("aws", "bucket my-backing-bucket at nas:9000: HTTP 404", "", id="backup target"),
    ],
)
def test_message_about_a_backend_names_the_selected_one(load_text, selected_by, backend, message, source):
    text = (ROOT / "tests/support/cluster/reference.yaml").read_text()
    if selected_by == "file":
        loaded = load_text(text.replace('backend: "local"', f"backend: {backend}"))
    elif selected_by == "variable":
        loaded = load_text(text, environ={"BLEEPSTORE_STORAGE_BACKEND": backend})
    else:
        loaded = load_text(text, overrides={"storage.backend": backend})
    assert loaded.with_source(message) == source + message


def test_wrong_value_in_the_environment_file_of_minio_is_reported_with_its_line(run, monkeypatch):
    Path("minio.env").write_text("MINIO_ROOT_USER=first\nMINIO_SERVER_URL=wrong\n")
    monkeypatch.setenv("MINIO_CONFIG_ENV_FILE", "minio.env")
    monkeypatch.setattr(launcher, "use_one_heap", lambda: None)
    assert run("server", "data")[2].startswith(
        "bleepstore: minio.env:2: MINIO_SERVER_URL: server.public_url: "
    )


def test_message_about_a_file_with_the_name_of_a_section_gets_no_line(load_text):
    loaded = load_text("backup: {to: 's3://backups', key_file: k}")
    assert loaded.with_source("backup: is not a folder to keep") == "backup: is not a folder to keep"


def test_wrong_user_in_the_file_of_a_variable_is_reported_with_its_line(load_text):
    for wrong in ("bob", "bob:secret-of-bob:no-right"):
        Path("users").write_text(f"ann:secret-of-ann:read-only\n\n{wrong}\n")
        with pytest.raises(ConfigError, match=r"^BLEEPSTORE_USERS_FILE: users\[1\]\S*: users:3: "):
            load_text(environ={"BLEEPSTORE_USERS_FILE": "users"})


def test_toml_lines_are_found_after_all_kinds_of_values():
    text = '''a = """
[no] b = \\""" " """" # c = [
'x.y'."z\\u0041" = [ # ]
  1.5, 1979-05-27 07:32:00,
  {d = ['#'], e.f = 2},
]
[[g]]
[[g]]
[g.h]
i = \'\'\'\u2028'
\'\'\'
[[g.j]]
k = ""'''
    assert tomllib.loads(text)
    lines = {dotted(at): line for at, line in toml_lines(text).items()}
    assert lines == {
        "a": 1,
        "x.y": 3,
        "x.y.zA": 3,
        "x.y.zA[0]": 4,
        "x.y.zA[1]": 4,
        **{f"x.y.zA[2]{rest}": 5 for rest in ("", ".d", ".d[0]", ".e", ".e.f")},
        "g": 7,
        "g[0]": 7,
        "g[1]": 8,
        "g[1].h": 9,
        "g[1].h.i": 10,
        "g[1].j": 12,
        "g[1].j[0]": 12,
        "g[1].j[0].k": 13,
    }
