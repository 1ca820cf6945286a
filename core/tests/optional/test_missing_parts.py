"""Names and settings of plugins that are not installed."""

import pytest
from bleepstore.access import AclRight, Permission, Scope
from bleepstore.app.plugins.discovery import DiscoveryError, discover
from bleepstore.app.plugins.server_names import operation_table
from bleepstore.config.loader import Choices, load
from bleepstore.exchange import Operation
from bleepstore.s3.table import ROWS
from bleepstore.settings import ConfigError
from importlib_metadata import entry_points

KERNEL = [
    point
    for point in entry_points(group="bleepstore")
    if point.module.partition(".")[0] in ("bleepstore", "bleepstore_backend_local", "bleepstore_backup")
]
SETTINGS = """\
replication: {targets: {far: {endpoint: "${NOT_SET}"}}}
notifications: {targets: {hook: {type: webhook, url: "https://example.test/secret"}}}
server: {websites: {www.example.test: photos}}
lifecycle: {paused: true}
"""
WEBHOOK = {"MINIO_NOTIFY_WEBHOOK_ENABLE_A": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_A": "https://example.test"}


@pytest.fixture
def warnings(tmp_path):
    def warnings(text="", environ=None, disabled=()):
        plugins = discover(disabled, KERNEL)
        path = tmp_path / "c.yaml"
        path.write_text(text)
        choices = Choices.of(plugins.manager.hook, unmet_features=plugins.unmet_features)
        lines = load(path, environ=environ or {}, choices=choices).warnings
        assert not any("example.test" in line for line in lines)
        return [
            line.removeprefix(f"{tmp_path}/").partition(", which is not installed: ")[0] for line in lines
        ]

    return warnings


@pytest.mark.parametrize(
    "name",
    [
        *("lifecycle", "bleepstore-features:lifecycle", "upkeep"),
        *("transfer", "bleepstore-transfer:transfer", "select"),
    ],
)
def test_name_of_a_missing_plugin_can_be_disabled(name):
    assert "lifecycle" in discover([name], KERNEL).manager.missing_features


@pytest.mark.parametrize("name", ["lifecycles", "other:lifecycle", "bleepstore-core:lifecycle", "notify"])
def test_other_name_is_refused(name):
    with pytest.raises(DiscoveryError, match="no plugin is named"):
        discover([name], KERNEL)


def test_settings_of_missing_features_are_accepted_with_warnings(warnings):
    assert warnings(SETTINGS) == [
        "c.yaml:2: notifications.targets: needs the feature notifications",
        "c.yaml:1: replication: needs the feature replication",
        "c.yaml:3: server.websites: needs the feature websites",
    ]


def test_variables_of_missing_features_are_accepted_with_warnings(warnings):
    assert warnings(environ={**WEBHOOK, "BLEEPSTORE_REPLICATION_PARALLEL": "2"}) == [
        "MINIO_NOTIFY_WEBHOOK_ENABLE_A: needs the feature notifications",
        "BLEEPSTORE_REPLICATION_PARALLEL: needs the feature replication",
    ]


def test_disabled_missing_features_get_no_warning(warnings):
    assert (
        warnings(SETTINGS, WEBHOOK, disabled=["notifications", "bleepstore-features:replication", "websites"])
        == []
    )


def test_misspelled_type_of_a_target_is_still_refused(warnings):
    with pytest.raises(ConfigError, match=r"no plugin provides 'webhok'.*webhook"):
        warnings("notifications: {targets: {hook: {type: webhok}}}")


@pytest.mark.parametrize("handler", [print, None])
@pytest.mark.parametrize("name", ["DeleteBucketLifecycle", "DeleteRules"])
def test_any_plugin_can_have_an_operation_of_a_missing_feature(name, handler):
    permission = Permission(action="s3:Own", right=AclRight.OWNER, on=Scope.BUCKET)
    own = Operation(
        name=name,
        method="DELETE",
        scope=Scope.BUCKET,
        query=("lifecycle",),
        permission=permission,
        handler=handler,
    )
    manager = discover(found=KERNEL).manager
    table = operation_table(manager, [*(("s3", row) for row in ROWS), ("shop", own)])
    assert table.find("DELETE", Scope.BUCKET, {"lifecycle": ""}, {}) is own


@pytest.mark.parametrize(("disabled", "is_warned"), [([], True), (["backup"], False)])
def test_backup_section_without_its_plugin_gets_a_warning(tmp_path, disabled, is_warned):
    plugins = discover(disabled, [point for point in KERNEL if point.name != "backup"])
    (tmp_path / "c.yaml").write_text("backup: {to: 'file:///mnt/backups', key_file: backup.key}")
    choices = Choices.of(plugins.manager.hook, unmet_features=plugins.unmet_features)
    lines = load(tmp_path / "c.yaml", environ={}, choices=choices).warnings
    assert any("needs the feature backup" in line for line in lines) == is_warned


def test_backup_section_gets_a_warning_if_local_is_disabled(tmp_path):
    (tmp_path / "c.yaml").write_text(
        "plugins: {disabled: [local]}\n"
        "storage: {backend: aws, aws: {bucket: photos}}\n"
        "backup: {to: 'file:///mnt/backups'}\n"
    )
    choices = Choices.of(discover(["local"]).manager.hook)
    (warning,) = load(tmp_path / "c.yaml", environ={}, choices=choices).warnings
    assert "c.yaml:3: backup" in warning
    assert "plugins.disabled" in warning
