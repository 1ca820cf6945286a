"""``config check`` reports all independent errors in one run, and none that follow from another."""

import json
import re
from pathlib import Path

import pytest

pytestmark = pytest.mark.usefixtures("empty_folder")

MANY = """\
server:
  port: 99999  # wrong
  keep_alive: soon  # wrong
  colour: blue  # wrong
  trusted_proxies:
    - [a]  # wrong
    - nowhere  # wrong
upkeep:
  interval: 0  # wrong
buckets:
  - 5  # wrong
  - Upper  # wrong
  - uploads:
      quota: much  # wrong
      keep_deleted: 1h  # wrong
      versoning: true  # wrong
      cors:
        - https://a.example/  # wrong
        - https://b.example
        - https://c.example/  # wrong
      lifecycle:
        - {expire: 1h}  # wrong
        - {expire: 1d}
        - {expir: 1d}  # wrong
      notifications:
        - {target: broken, events: [created]}
        - {target: good, events: [creatd]}  # wrong
        - {target: absent, events: [created]}  # wrong
        - {target: good, events: [created]}
  - logs:
      lifecycle:
        Rules:
          - {Status: Enabled, Filtr: {}, Expiration: {Days: 1}}  # wrong
          - {Status: Enabled, Filter: {}, Expiration: {Days: 0}}  # wrong
          - {Status: Enabled, Filter: {}, Expiration: {Days: many}}  # wrong
      policy:
        Statement:
          - {Effect: Perhaps, Principal: "*", Action: "s3:*", Resource: "arn:aws:s3:::logs"}  # wrong
notifications:
  targets:
    broken: {type: webhok}  # wrong
    good: {type: webhook, url: "http://127.0.0.1:1"}
    other: {type: webhook}  # wrong
policies:
  broken: 5  # wrong
groups:
  broken: 5  # wrong
  team:
    rights: [broken, unknown]  # wrong
users:
  - ann  # wrong
  - access_key: bob
    secret_key: ${ABSENT_SECRET}  # wrong
    groups:
      - broken
      - absent  # wrong
  - access_key: carl
    secret_key: short  # wrong
    expires: never  # wrong
"""


@pytest.fixture
def check(run):
    """Runs ``config check`` for a text with errors, and returns them."""

    def check(text):
        Path("c.yaml").write_text(text)
        code, out, err = run("config", "check", "c.yaml")
        assert code == 2
        assert out == ""
        return [line.removeprefix("bleepstore: ") for line in err.splitlines()]

    return check


def marked_lines(text):
    return [number for number, line in enumerate(text.splitlines(), 1) if line.endswith("# wrong")]


def lines_of(errors):
    assert all(error.startswith("c.yaml:") for error in errors), errors
    return [int(re.match(r"c\.yaml:(\d+)", error)[1]) for error in errors]


def test_each_error_has_one_line_in_the_order_of_the_file(check):
    errors = check(MANY)
    assert lines_of(errors) == marked_lines(MANY), "\n".join(errors)


def test_indexes_count_the_items_that_were_left_out(check):
    errors = check("users:\n- ann\n- bob:secret-of-bob:read-only\n- bob:secret-of-bob:read-only\n")
    assert errors[1:] == ["c.yaml:4: users[2].access_key: the name bob is already used by users[1]"]


BAD_RULE = "buckets:\n- logs:\n    notifications: [{target: absent, events: [created]}]  # wrong\n"


@pytest.mark.parametrize(
    "text",
    [
        "storage: {backend: nothing}  # wrong",
        "storage: {inline_limit: -1}  # wrong",
        "storage: {backend: aws, aws: {buket: upstream}}  # wrong",
        "metadata: {engine: raft}\ncluster: {bind_addr: node}  # wrong",
        "plugins: {disabled: [nothing]}  # wrong",
        "data_dir: ${ABSENT}  # wrong",
        "server: {host: 0.0.0.0}  # wrong",
        "server: {host: 0.0.0.0}\nauth: {acess_key: root, secret_key: root-secret}  # wrong",
        "server: {tls: {certificate: 5, key: c.yaml}}  # wrong",
        "grups: {team: {}}  # wrong\nusers: [{access_key: ann, secret_key: secret-of-ann, groups: [team]}]",
        "policies: [own]  # wrong\nusers: ['ann:secret-of-ann:own']",
        "users: [{access_key: ann, secret_kee: secret-of-ann}]  # wrong",
        "users: [{access_key: ann, secret_key_file: absent}]  # wrong",
    ],
)
def test_error_neither_causes_another_nor_hides_that_of_a_rule(check, text):
    text = BAD_RULE + text
    errors = check(text)
    assert lines_of(errors) == marked_lines(text), "\n".join(errors)


def test_broken_account_is_not_also_an_unknown_owner(check):
    errors = check("auth:\n  users: [{access_key: ann}]\nbuckets: [ann/photos]")
    assert lines_of(errors) == [2]


def test_no_error_has_the_value_of_a_variable(check, monkeypatch):
    monkeypatch.setenv("SECRET", "Hidden Value")
    errors = check(
        "server: {trusted_proxies: ['${SECRET}']}\n"
        "buckets:\n- ${SECRET}\n- logs: {notifications: [{target: '${SECRET}', events: [created]}]}"
    )
    assert lines_of(errors) == [1, 3, 4]
    assert "Hidden" not in "".join(errors)


def test_json_lists_the_errors(run):
    Path("c.yaml").write_text("server:\n  port: -1\n  colour: blue\n")
    code, out, _ = run("config", "check", "c.yaml", "--json")
    assert code == 2
    assert lines_of(json.loads(out)["errors"]) == [2, 3]


def test_syntax_error_is_reported_alone(check):
    assert len(check("server: {port: -1}\nbuckets: [")) == 1
