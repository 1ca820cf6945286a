"""Invalid values, and errors about engines that are not installed, disabled or incomplete."""

from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from bleepstore import __version__
from bleepstore.config.data_directory import values_in
from bleepstore.notifications import TargetSpec
from bleepstore.optional import install_command
from bleepstore.optional.parts import PARTS, Part
from bleepstore.settings import REQUIRED, ConfigError, setting


def refused(load_text, text: str | None, **more) -> str:
    with pytest.raises(ConfigError) as caught:
        load_text(text, **more)
    message = str(caught.value)
    assert "\n" not in message
    return message


# --- engines ----------------------------------------------------------------------------------------


@pytest.fixture
def other_engine(monkeypatch):
    """An engine whose distribution is not installed. BleepStore comes from a package index."""
    monkeypatch.setattr(install_command, "_origin", lambda _: {})
    monkeypatch.setitem(
        PARTS, "other", Part("other", "bleepstore-metadata-other", "other", ("metadata.other",))
    )


@pytest.mark.usefixtures("other_engine")
def test_error_for_missing_engine_has_the_command_that_installs_it(load_text):
    message = refused(load_text, "metadata:\n  engine: other\n  other: {anything: 1}\n")
    assert message.startswith("c.yaml:2: metadata.engine: other ")
    assert "not installed" in message
    assert f"`pip install --find-links . bleepstore-metadata-other=={__version__}`" in message
    assert "wheels" in message


@pytest.mark.usefixtures("other_engine")
@pytest.mark.parametrize(
    ("distribution", "origin", "command"),
    [
        (
            "bleepstore",
            {"url": "https://git.example/b.git", "vcs_info": {"vcs": "git", "commit_id": "1"}},
            '"bleepstore[other] @ git+https://git.example/b.git"',
        ),
        ("bleepstore", {"url": "file:///b", "dir_info": {}}, '"bleepstore[other] @ file:///b"'),
        ("bleepstore", {"url": "file:///b-main", "dir_info": {}}, '"bleepstore[other] @ file:///b-main/."'),
        (
            "bleepstore-core",
            {"url": "file:///b/core", "dir_info": {"editable": True}},
            '"bleepstore-metadata-other @ file:///b/plugins/metadata-other"',
        ),
        (
            "bleepstore",
            {"url": "https://git.example/b.git", "vcs_info": {"vcs": "git", "requested_revision": "v1"}},
            '"bleepstore[other] @ git+https://git.example/b.git@v1"',
        ),
        (
            "bleepstore-core",
            {"url": "https://git.example/b.git", "vcs_info": {"vcs": "git", "commit_id": "1"}},
            '"bleepstore-metadata-other @ git+https://git.example/b.git@1'
            '#subdirectory=plugins/metadata-other"',
        ),
        (
            "bleepstore-core",
            {"url": "file:///dist/core.whl", "archive_info": {}},
            f"--find-links file:///dist bleepstore-metadata-other=={__version__}",
        ),
    ],
    ids=["git", "folder", "folder with a hyphen", "make", "tag", "core from git", "core from a wheel"],
)
def test_missing_engine_is_installed_from_the_origin_of_bleepstore(
    load_text, monkeypatch, distribution, origin, command
):
    monkeypatch.setattr(install_command, "_origin", lambda name: origin if name == distribution else {})
    monkeypatch.setattr(install_command, "_exists", lambda _: True)
    assert refused(load_text, "metadata: {engine: other}").endswith(
        f"is not installed: pip install {command}"
    )


@pytest.mark.parametrize("distribution", ["bleepstore", "bleepstore-core"])
def test_install_command_names_no_folder_that_was_removed(monkeypatch, tmp_path, distribution):
    origin = {"url": (tmp_path / "my source").as_uri(), "dir_info": {}}
    monkeypatch.setattr(install_command, "_origin", lambda name: origin if name == distribution else {})
    advice = install_command.install_command(PARTS["raft"])
    assert advice.startswith("`pip install ./plugins/metadata-raft`")
    assert "clone" in advice
    assert __version__ in advice
    (tmp_path / "my source").mkdir()
    assert origin["url"] in install_command.install_command(PARTS["raft"])


@pytest.mark.usefixtures("other_engine")
def test_missing_engine_of_a_tool_from_an_index_is_installed_by_its_extra(load_text, monkeypatch, tmp_path):
    (tmp_path / "uv-receipt.toml").touch()
    monkeypatch.setattr("sys.prefix", str(tmp_path))
    message = refused(load_text, "metadata: {engine: other}")
    assert 'not installed: `uv tool install ".[other]"`' in message
    assert "clone" in message
    assert __version__ in message


@pytest.mark.usefixtures("other_engine")
def test_error_for_placeholder_distribution_has_the_install_command(load_text, tmp_path, monkeypatch):
    info = tmp_path / "site" / "bleepstore_metadata_other-0.1.0.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: bleepstore-metadata-other\nVersion: 0.1.0\n")
    monkeypatch.syspath_prepend(str(tmp_path / "site"))
    message = refused(load_text, "metadata: {engine: other}")
    assert message.startswith("c.yaml:1: metadata.engine: bleepstore-metadata-other 0.1.0 ")
    assert "not provide other" in message
    assert message.endswith(install_command.install_command(PARTS["other"]))


def test_error_for_an_unknown_engine_suggests_the_nearest_name(load_text):
    message = refused(load_text, "storage:\n  backend: lcal\n")
    assert message.startswith("c.yaml:2: storage.backend: ")
    assert "'lcal'" in message
    assert message.endswith("mean local?")


def test_error_for_engine_of_disabled_plugin_names_the_setting(load_text, choices):
    without = replace(choices, backends=())
    message = refused(load_text, "plugins:\n  disabled: [local]\n", more=without)
    assert message == "storage.backend: the plugin local is disabled (c.yaml:2: plugins.disabled)"


@dataclass(frozen=True, slots=True, kw_only=True)
class CloudSettings:
    bucket: str = setting(REQUIRED, "The bucket upstream.")
    region: str = "us-east-1"


@pytest.fixture
def cloud(choices):
    return replace(
        choices,
        sections={**choices.sections, "storage.cloud": CloudSettings},
        backends=[*choices.backends, "cloud"],
    )


def test_selected_engine_without_a_required_setting_is_refused(load_text, cloud):
    message = refused(load_text, "storage: {backend: cloud}", more=cloud)
    assert message == "c.yaml:1: storage.backend: set storage.cloud.bucket too"
    text = "storage: {backend: cloud, cloud: {bucket: b}}"
    section = load_text(text, more=cloud).settings.sections["storage.cloud"]
    assert section == CloudSettings(bucket="b")


def test_engine_that_is_not_selected_may_lack_required_settings(load_text, cloud):
    assert "storage.cloud" not in load_text(more=cloud).settings.sections


@dataclass(frozen=True, slots=True, kw_only=True)
class NestedRequired:
    upstream: CloudSettings = setting(REQUIRED, "A section without a default.")


@dataclass(frozen=True, slots=True, kw_only=True)
class NestedWithDefault:
    upstream: CloudSettings = setting(CloudSettings, "A section with a default.")


@pytest.mark.parametrize("shape", [NestedRequired, NestedWithDefault])
def test_nested_setting_is_required_only_if_its_engine_is_selected(load_text, cloud, shape):
    nested = replace(cloud, sections={**cloud.sections, "storage.cloud": shape})
    assert "storage.cloud" not in load_text(more=nested).settings.sections
    assert "set storage.cloud.upstream.bucket" in refused(load_text, "storage: {backend: cloud}", more=nested)
    text = "storage: {backend: cloud, cloud: {upstream: {bucket: b}}}"
    assert load_text(text, more=nested).settings.sections["storage.cloud"].upstream.bucket == "b"


def test_nested_required_setting_of_a_target_is_named(load_text, choices):
    kinds = {"cloud": TargetSpec(name="cloud", section=NestedWithDefault, build=str)}
    text = "notifications: {targets: {events: {type: cloud}}}"
    message = refused(load_text, text, more=replace(choices, targets=kinds))
    assert "notifications.targets.events.upstream.bucket: must be set" in message


@dataclass(frozen=True, kw_only=True)
class WithoutSlots:
    """Its class has no attribute for the required setting."""

    bucket: str = setting(REQUIRED, "The bucket upstream.")


def test_paths_are_searched_in_a_target_with_a_required_setting(load_text, choices):
    kinds = {"cloud": TargetSpec(name="cloud", section=WithoutSlots, build=str)}
    text = "notifications: {targets: {events: {type: cloud, bucket: b}}}"
    settings = load_text(text, more=replace(choices, targets=kinds)).settings
    assert list(values_in("", settings.notifications, Path)) == []


@dataclass(frozen=True, slots=True, kw_only=True)
class Shelf:
    boards: int = 1

    def __post_init__(self) -> None:
        if self.boards < 1:
            raise ValueError("boards: a shelf has at least one")


@dataclass(frozen=True, slots=True, kw_only=True)
class RoomSettings:
    best: Shelf = setting(Shelf, "The shelf in view.")
    others: tuple[Shelf, ...] = ()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("room: {best: {boards: 0}}", "c.yaml:1: room.best.boards: a shelf has at least one"),
        ("room: {others: [{}, {boards: 0}]}", "c.yaml:1: room.others[1].boards: a shelf has at least one"),
    ],
)
def test_error_of_a_plugin_section_is_reported_with_its_line(load_text, choices, text, message):
    more = replace(choices, sections={**choices.sections, "room": RoomSettings})
    assert (
        load_text("room: {others: [{boards: 2}]}", more=more).settings.sections["room"].others[0].boards == 2
    )
    assert refused(load_text, text, more=more) == message


def test_unused_backend_section_causes_a_warning(load_text, cloud):
    """An operator who forgets ``backend`` would otherwise store the objects on the local disk unawares."""
    section = "cloud: {bucket: b, region: r}"
    warnings = load_text(f"storage: {{{section}}}", more=cloud).warnings
    (warning,) = warnings
    assert warning.startswith("c.yaml:1: storage.cloud.bucket: ")
    assert "not used" in warning
    assert "storage.backend: cloud" in warning
    assert load_text(f"storage: {{backend: local, {section}}}", more=cloud).warnings == ()
    assert load_text("storage: {local: {root_dir: x}}", more=cloud).warnings == ()


# --- values -----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("server:\n  port: 65536\n", "c.yaml:2: server.port: expected 0 to 65535, found 65536"),
        ("server:\n  workers: 0\n", "c.yaml:2: server.workers: expected 1 to 1024, found 0"),
        ("server:\n  limits:\n    header_bytes: 10\n", "c.yaml:3: server.limits.header_bytes: expected 4096"),
        ("server:\n  region: ''\n", "c.yaml:2: server.region: must be a name without spaces"),
        ("server:\n  region: a/b\n", "c.yaml:2: server.region: must be a name without spaces"),
        (
            "server:\n  trusted_proxies:\n  - 10.0.0.1\n  - proxy\n",
            "c.yaml:4: server.trusted_proxies[1]: 'proxy'",
        ),
        (
            "server:\n  tls:\n    key: c.yaml\n",
            "c.yaml:3: server.tls.key: set server.tls.certificate too",
        ),
        (
            "server:\n  tls:\n    certificate: c.yaml\n",
            "c.yaml:3: server.tls.certificate: set server.tls.key too",
        ),
        (
            "server: {tls: {certificate: c.yaml, key: absent.pem}}",
            "c.yaml:1: server.tls.key: ",
        ),
        (
            "buckets:\n  - good-name\n  - Bad_Name\n",
            "c.yaml:3: buckets[1]: 'Bad_Name' is not a valid bucket name",
        ),
        ("auth: {access_key: '', secret_key: s}", "c.yaml:1: auth.access_key: must not be empty"),
        ("auth: {access_key: a, secret_key: ''}", "c.yaml:1: auth.secret_key: must not be empty"),
        ("auth: {access_key: a b, secret_key: s}", "c.yaml:1: auth.access_key: must not contain spaces"),
        (
            "auth: {users: [{access_key: a/b, secret_key: s}]}",
            "c.yaml:1: auth.users[0].access_key: must not contain spaces, commas or slashes",
        ),
    ],
)
def test_invalid_value_is_refused_with_its_line(load_text, text, message):
    assert refused(load_text, text).startswith(message)


@pytest.mark.parametrize(
    ("user", "message"),
    [
        (
            "access_key: first, secret_key: s",
            "c.yaml:6: auth.users[1].access_key: 'first' is already used by auth",
        ),
        ("access_key: b, secret_key: s, user_id: me", "c.yaml:6: auth.users[1].user_id: 'me' is already"),
        (
            "access_key: b, secret_key: s, email: A@example.com",
            "c.yaml:6: auth.users[1].email: 'A@example.com' is already used by auth.users[0]",
        ),
        ("access_key: b, secret_key: ''", "c.yaml:6: auth.users[1].secret_key: must not be empty"),
        ("access_key: 'b c', secret_key: s", "c.yaml:6: auth.users[1].access_key: must not contain spaces"),
    ],
)
def test_accounts_with_equal_ids_or_keys_are_refused(load_text, user, message):
    text = (
        "auth:\n  access_key: first\n  secret_key: s\n  users:\n"
        f"    - {{access_key: a, secret_key: s, user_id: me, email: a@example.com}}\n    - {{{user}}}\n"
    )
    assert refused(load_text, text).startswith(message)
