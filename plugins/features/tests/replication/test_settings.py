"""The section ``replication`` in files and variables."""

import json
import sys

import pytest
from bleepstore.config.loader import Choices, load
from bleepstore.settings import ConfigError, plain
from bleepstore_features.replication.settings import ReplicationSettings, replication_settings

CHOICES = Choices(sections={"replication": ReplicationSettings})
KEYS = "access_key: key, secret_key: hidden-secret"


def read(tmp_path, text, **environ):
    path = tmp_path / "bleepstore.yaml"
    path.write_text(text)
    return replication_settings(load(path, environ=environ, choices=CHOICES).settings)


def test_target_without_endpoint_is_aws_and_its_secret_is_not_shown(tmp_path):
    section = read(
        tmp_path, f"replication: {{targets: {{cloud: {{region: eu-west-1, ca_file: ca.pem, {KEYS}}}}}}}"
    )
    target = section.targets["cloud"]
    assert target.url == "https://s3.eu-west-1.amazonaws.com"
    assert target.ca_file == tmp_path / "ca.pem"
    assert target.secret_key.reveal() == "hidden-secret"
    assert "hidden-secret" not in f"{section!r} {plain(section)}"


def test_targets_are_read_from_a_variable_or_its_file(tmp_path):
    text = json.dumps(
        {"far": {"endpoint": "http://far:9000", "access_key": "a", "secret_key": "b"}}, indent=1
    )
    (file := tmp_path / "targets.json").write_text(text)
    for environ in (
        {"BLEEPSTORE_REPLICATION_TARGETS": text},
        {"BLEEPSTORE_REPLICATION_TARGETS_FILE": str(file)},
    ):
        assert read(tmp_path, "", **environ).targets["far"].url == "http://far:9000"


@pytest.mark.parametrize(
    ("section", "message"),
    [
        ("targets: [far]", "replication.targets: expected a section"),
        ("targets: far", "expected a JSON object"),
        (f"targets: {{'a:b': {{{KEYS}}}}}", "a name can contain up to 64"),
        ("targets: {far: {access_key: key}}", "replication.targets.far.+secret_key: must be set"),
        (f"targets: {{far: {{endpont: x, {KEYS}}}}}", "did you mean endpoint"),
        (f"targets: {{far: {{endpoint: 'far:9000', {KEYS}}}}}", "is not a URL"),
        (f"targets: {{far: {{endpoint: 'http://far:port', {KEYS}}}}}", "is not a URL"),
        (f"targets: {{far: {{endpoint: 'http://key:hidden-secret@far', {KEYS}}}}}", "not into the URL"),
        (f"targets: {{far: {{bucket: a/b, {KEYS}}}}}", "not a valid bucket name"),
        (f"targets: {{far: {{credential_chain: true, {KEYS}}}}}", "credential_chain: remove access_key"),
        (
            f"targets: {{far: {{proxy: 'socks5://u:hidden-secret@p', {KEYS}}}}}",
            "proxy: socks5:// proxies are not",
        ),
        ("parallel: 0", "expected 1 to 256"),
        ("retry_interval: 0s", "at least 100ms"),
    ],
)
def test_invalid_section_is_refused_with_the_cause(tmp_path, section, message):
    with pytest.raises(ConfigError, match=message) as caught:
        read(tmp_path, f"replication: {{{section}}}")
    assert "hidden-secret" not in str(caught.value)


def test_credential_chain_without_botocore_is_refused_with_the_command(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "botocore", None)
    with pytest.raises(ConfigError, match=r"credential_chain: .*pip install botocore"):
        read(tmp_path, "replication: {targets: {far: {credential_chain: true}}}")
