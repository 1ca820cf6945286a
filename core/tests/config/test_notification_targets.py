"""``notifications.targets``: each type has settings of its own, and no text shows a secret."""

import json
import re
from dataclasses import dataclass, replace

import pytest
import yaml
from bleepstore.config.schema_and_sample import config_schema, show
from bleepstore.notifications import TargetSpec
from bleepstore.settings import ConfigError, plain, setting
from jsonschema import Draft202012Validator

URL = "https://bob:geheim@hooks.example:8443/T000/hidden?key=verborgen"
JOBS = f"""
notifications:
  targets:
    jobs:
      type: webhook
      url: {URL}
      token: sesam
      arn: arn:aws:sqs:us-east-1:000000000000:jobs
"""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class PagerSettings:
    number: int = setting(0, "Whom to call.")


PAGER = TargetSpec(name="pager", section=PagerSettings, build=lambda settings: None)


def test_target_has_the_settings_of_its_type(load_text, choices):
    more = replace(choices, targets={**choices.targets, "pager": PAGER})
    text = f"{JOBS}    doctor: {{type: pager, number: 5, format: minio}}\n"
    targets = load_text(text, more=more).settings.notifications.targets
    assert [*targets] == ["jobs", "doctor"]
    assert targets["jobs"].options.url.reveal() == URL
    assert targets["jobs"].arns == (
        "arn:bleepstore:sqs::jobs:webhook",
        "arn:minio:sqs::jobs:webhook",
        "arn:aws:sqs:us-east-1:000000000000:jobs",
    )
    assert targets["doctor"].options == PagerSettings(number=5)
    assert targets["doctor"].format == "minio"


def test_plugin_that_redefines_a_setting_of_all_targets_is_refused(load_text, choices):
    @dataclass(frozen=True, slots=True, kw_only=True)
    class Section:
        sources: str = setting("")

    more = replace(choices, targets={"pager": replace(PAGER, section=Section)})
    text = "notifications: {targets: {doctor: {type: pager, sources: ward}}}"
    with pytest.raises(ConfigError, match=r"doctor\.type: .*'pager' defines the setting sources"):
        load_text(text, more=more)


def test_shown_settings_contain_no_secret_of_a_target(load_text):
    settings = load_text(JOBS).settings
    for text in (show(settings), repr(settings), json.dumps(plain(settings.notifications.targets))):
        assert "https://hooks.example:8443/***" in text
        assert not any(secret in text for secret in ("bob", "geheim", "hidden", "verborgen", "sesam"))


@pytest.mark.parametrize(
    ("target", "pattern"),
    [
        ("jobs: {type: webhok}", r"jobs.type: .*'webhok'.* webhook\?"),
        ("jobs: {url: 'http://a'}", "jobs.type: must be set.* valid types"),
        ("jobs: {type: webhook}", "jobs.url: must be set"),
        ("jobs: {type: webhook, urk: x}", r"jobs.urk: unknown key.* url\?"),
        ("jobs: {type: webhook, url: 'ftp://x:geheim@a'}", "jobs.url: expected .* https:"),
        ("jobs: {type: webhook, url: 'http://a', ca_file: no.pem}", "jobs.ca_file: "),
        ("jobs: {type: webhook, url: 'http://a', token: \"a\\nb\"}", "jobs.token: .*one line.* ASCII"),
        ("jobs: {type: webhook, url: 'http://a', arn: jobs}", "jobs.arn: 'jobs' .*ARN.* arn:"),
        ("a b: {type: webhook}", "a b: .*name.* 64 letters"),
        ("jobs: yes", r"jobs: .*section.* \{type: webhook, url: URL\}"),
    ],
)
def test_wrong_target_is_refused_with_its_line_and_setting(load_text, target, pattern):
    with pytest.raises(ConfigError) as caught:
        load_text(f"notifications:\n  targets:\n    {target}\n")
    assert re.match(f"c.yaml:3: notifications.targets.{pattern}", str(caught.value))
    assert "geheim" not in str(caught.value)


def test_two_targets_with_one_arn_are_refused(load_text):
    text = f"{JOBS}    more: {{type: webhook, url: 'http://a', arn: 'arn:minio:sqs::jobs:webhook'}}\n"
    with pytest.raises(
        ConfigError, match=r"targets\.more.arn: arn:minio:sqs::jobs:webhook already refers to"
    ):
        load_text(text)


def test_json_schema_knows_the_settings_of_each_type(choices):
    validator = Draft202012Validator(config_schema(choices.sections, choices.targets))
    validator.validate(yaml.safe_load(JOBS))
    wrong = yaml.safe_load(JOBS)
    wrong["notifications"]["targets"]["jobs"]["urk"] = "x"
    assert not validator.is_valid(wrong)


def test_targets_can_be_set_in_a_variable(load_text):
    text = json.dumps({"jobs": {"type": "webhook", "url": "http://a"}})
    targets = load_text(environ={"BLEEPSTORE_NOTIFICATIONS_TARGETS": text}).settings.notifications.targets
    assert [*targets] == ["jobs"]


def test_minio_variables_configure_a_webhook(load_text):
    environ = {
        "MINIO_NOTIFY_WEBHOOK_ENABLE_JOBS": "on",
        "MINIO_NOTIFY_WEBHOOK_ENDPOINT_JOBS": "http://127.0.0.1:8080/events",
        "MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_JOBS": "Bearer sesam",
        "MINIO_NOTIFY_WEBHOOK_ENABLE_OLD": "off",
        "MINIO_NOTIFY_WEBHOOK_ENABLE": "on",
        "MINIO_NOTIFY_WEBHOOK_ENDPOINT": "http://127.0.0.1:8081",
    }
    targets = load_text(JOBS, environ=environ).settings.notifications.targets
    assert sorted(targets) == ["JOBS", "_", "jobs"]
    assert targets["JOBS"].format == "minio"
    assert targets["JOBS"].options.token.reveal() == "Bearer sesam"
    assert "arn:minio:sqs::JOBS:webhook" in targets["JOBS"].arns


@pytest.mark.parametrize(
    ("endpoint", "message"),
    [
        ({}, "MINIO_NOTIFY_WEBHOOK_ENABLE_A: set MINIO_NOTIFY_WEBHOOK_ENDPOINT_A too"),
        (
            {"MINIO_NOTIFY_WEBHOOK_ENDPOINT_A": "nowhere"},
            "MINIO_NOTIFY_WEBHOOK_ENDPOINT_A: notifications.targets.A.url: expected an address",
        ),
    ],
)
def test_wrong_minio_variable_is_refused_by_name(load_text, endpoint, message):
    with pytest.raises(ConfigError, match=message):
        load_text(environ={"MINIO_NOTIFY_WEBHOOK_ENABLE_A": "on", **endpoint})
