"""``versioning``, ``lifecycle``, ``notifications``, ``policy`` and ``public`` of an entry of ``buckets``."""

import json

import pytest

from tests.access.declared.declared_store import (
    APP,
    LAKE,
    SECRET,
    can_write,
    is_public,
    lake,
    policy,
    statement,
)
from tests.support.accounts import FIRST, SECOND
from tests.support.query_calls import add_access_key, outcome
from tests.support.status_client import wait_for_problem

DENY = statement("Deny", "private/*")
APP_ARN = "arn:aws:iam:::user/app"
RULE = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "a/"}, "Expiration": {"Days": 3}}


def test_short_forms_are_applied_although_the_target_is_down(store):
    notification = {"target": "hook", "events": ["created"], "prefix": "a b+/", "suffix": ".jpg"}
    expiry = {"prefix": "tmp/", "expire": "7d"}
    store.start(buckets=lake(versioning=True, lifecycle=[expiry], notifications=[notification]))

    assert store.versioning() == "Enabled"
    assert "Expiration" in store.s3.put_object(**LAKE, Key="tmp/a", Body=b"")
    assert "Expiration" not in store.s3.put_object(**LAKE, Key="a", Body=b"")
    (queue,) = store.queues()
    assert queue["QueueArn"] == "arn:bleepstore:sqs::hook:webhook"
    assert queue["Events"] == ["s3:ObjectCreated:*"]
    assert [rule["Value"] for rule in queue["Filter"]["Key"]["FilterRules"]] == ["a%20b%2B/", ".jpg"]


def test_change_with_the_api_lasts_until_the_file_of_the_entry_changes(store, tmp_path):
    file = tmp_path / "rules.json"
    dated = {**RULE, "ID": "dated", "Expiration": {"Date": "2040-01-01T00:00:00+00:00"}}
    file.write_text(
        json.dumps({"TransitionDefaultMinimumObjectSize": "all_storage_classes_128K", "Rules": [dated]})
    )
    store.start(buckets=lake(lifecycle="rules.json"))
    assert store.rule_ids() == ["dated"]

    store.s3.put_bucket_lifecycle_configuration(**LAKE, LifecycleConfiguration={"Rules": [RULE]})
    store.start(buckets=lake(lifecycle="rules.json"))
    assert store.rule_ids() == ["old"]

    file.write_text(json.dumps({"Rules": [{**RULE, "ID": "new"}]}), encoding="utf-16")
    store.start(buckets=lake(lifecycle="rules.json"))
    assert store.rule_ids() == ["new"]


def test_public_read_adds_and_removes_only_its_own_statement(store):
    other = {**statement("Allow", "shared/*"), "Sid": "PublicRead"}
    store.start(buckets=["lake"])
    store.put_policy(DENY, other)

    store.start(buckets=lake(public="read"))
    assert is_public(store.server)
    assert not is_public(store.server, "private/a")

    store.start(buckets=["lake"])
    assert store.statements() == [DENY, other]


def test_public_read_combines_with_a_policy_that_changes(store):
    store.start(buckets=lake(public="read", policy=policy(DENY)))
    assert is_public(store.server)
    assert not is_public(store.server, "private/a")

    store.start(buckets=lake(public="read", policy=policy(statement("Deny", "secret/*"))))
    assert is_public(store.server, "private/a")
    assert not is_public(store.server, "secret/a")


def test_second_entry_for_a_bucket_does_not_drop_the_deny_of_the_first(store):
    store.start(buckets=[*lake(policy=policy(DENY)), "lake:public-read"])
    assert is_public(store.server)
    assert not is_public(store.server, "private/a")
    assert "two entries" in store.refusal(buckets=[*lake(quota=1), *lake(quota=2)])


def test_changed_policy_replaces_the_allows_of_the_api_and_keeps_its_denies(store):
    store.start(buckets=["lake"])
    store.put_policy(DENY, statement("Allow", "shared/*"))
    store.start(buckets=lake(policy=policy(statement("Allow", "p*"))))
    assert store.statements() == [statement("Allow", "p*"), DENY]


def test_deny_applies_to_a_user_of_the_same_file_even_after_it_was_created_again(store):
    arn = "arn:aws:iam::123456789012:user/app"  # from another store
    buckets = lake(policy=policy(statement("Deny", "private/*", {"AWS": arn}, "s3:PutObject")))
    for _ in range(2):
        store.start(users=[APP], buckets=buckets)
        assert can_write(store.server)
        assert not can_write(store.server, "private/a")
        store.command("user", "remove", "app")


def test_deny_stays_with_a_declared_user_that_was_renamed(store):
    buckets = lake(policy=policy(statement("Deny", "private/*", {"AWS": APP_ARN}, "s3:PutObject")))
    store.start(users=[APP], buckets=buckets)
    add_access_key(store.server.url, FIRST, UserName="app", AccessKeyId="own-key", SecretAccessKey=SECRET)
    store.server.iam.update_user(UserName="app", NewUserName="renamed")

    store.start(users=[APP], buckets=buckets)
    assert can_write(store.server, access_key="own-key")
    assert not can_write(store.server, "private/a", "own-key")
    assert not can_write(store.server, "private/a")


def test_arn_without_a_number_names_the_root_account_or_a_declared_user(store):
    others = {
        **statement("Deny", "*", action="s3:PutObject"),
        "NotPrincipal": {"AWS": [APP_ARN, "arn:aws:iam:::root"]},
    }
    del others["Principal"]
    buckets = lake(policy=policy(others))
    assert "not in `users`" in store.check(status=2, buckets=buckets)
    store.start(users=[APP, {**APP, "access_key": "web"}], buckets=buckets)
    assert can_write(store.server)
    assert not can_write(store.server, access_key="web")


def test_policy_names_a_declared_user_that_has_a_path(store):
    store.start()
    store.server.iam.create_user(UserName="app", Path="/team/")
    store.start(users=[APP], buckets=lake(policy=policy(statement("Deny", "p*", {"AWS": APP_ARN}, "s3:*"))))
    assert can_write(store.server)
    assert not can_write(store.server, "private/a")


def test_elements_in_lower_case_count_in_the_dialect_of_minio(store):
    minio = {"server": {"dialect": "minio"}}
    statements = [
        {name.lower(): value for name, value in one.items()} for one in (DENY, statement("Allow", "*"))
    ]
    store.start(buckets=lake(public="read", policy={"statement": statements}), **minio)
    assert is_public(store.server)
    assert not is_public(store.server, "private/a")

    store.start(buckets=[], **minio)
    assert store.statements() == [DENY]


def test_versioning_stays_if_the_option_is_removed_and_false_suspends_it(store):
    store.start(buckets=lake(versioning=True, keep_deleted="3d"))
    store.start(buckets=["lake"])
    assert store.versioning() == "Enabled"
    store.start(buckets=lake(versioning=False))
    assert store.versioning() == "Suspended"


def test_removing_keep_deleted_does_not_suspend_declared_versioning(store):
    store.start(buckets=lake(keep_deleted="3d"))
    store.start(buckets=lake(versioning=True, keep_deleted="3d"))
    store.start(buckets=lake(versioning=True))
    assert store.versioning() == "Enabled"


def test_options_for_a_bucket_of_another_owner_are_reported(store):
    store.start(buckets=["lake"])
    buckets = [{f"{SECOND.access_key}/lake": {"policy": policy(DENY)}}]
    assert "options are not applied" in store.check(buckets=buckets)
    store.start(buckets=buckets)
    assert wait_for_problem(store.server, "buckets-not-applied")["subject"] == "lake"


def test_start_that_a_bucket_refuses_changes_nothing(store):
    store.start()
    store.s3.create_bucket(**LAKE, ObjectLockEnabledForBucket=True)
    block = {"BlockPublicPolicy": True}
    store.s3.put_public_access_block(**LAKE, PublicAccessBlockConfiguration=block)

    output = store.refusal(users=[APP], buckets=lake(versioning=False, public="read", cors=["*"]))
    assert "object lock" in output
    assert "BlockPublicPolicy" in output
    store.start()
    assert not can_write(store.server)
    assert outcome(store.s3.get_bucket_cors, **LAKE) == "404 NoSuchCORSConfiguration"


@pytest.mark.parametrize(
    ("options", "settings", "cause"),
    [
        ({"lifecycle": [{"expire": "1d"}]}, {"plugins": {"disabled": ["lifecycle"]}}, "is disabled"),
        ({"notifications": [{"target": "hok", "events": ["created"]}]}, {}, "did you mean hook"),
        ({"notifications": [{"target": "hook", "events": ["created"]}] * 2}, {}, "overlap"),
        ({"policy": policy(statement("Allow", "*", {"AWS": "nobody"}))}, {}, "Invalid principal"),
        ({"policy": "${POLICY:-}"}, {}, "is empty"),
        ({"versioning": False, "keep_deleted": "1d"}, {}, "keep_deleted needs it"),
    ],
)
def test_entry_that_cannot_be_honored_stops_the_start(store, options, settings, cause):
    output = store.refusal(buckets=lake(**options), **settings)
    assert cause in output
    assert "bleepstore.yaml:" in output


def test_error_in_a_file_names_the_line_of_each_invalid_rule(store, tmp_path):
    rules = [RULE, {**RULE, "ID": "b", "Status": "On"}, {**RULE, "ID": "c", "Expiration": {"Days": 0}}]
    lines = ",\n".join(map(json.dumps, rules))
    (tmp_path / "rules.json").write_text(f'{{"Rules": [\n{lines}]}}')
    output = store.check(status=2, buckets=lake(lifecycle="rules.json"))
    assert "rules.json:2" not in output
    assert "rules.json:3: Status must be" in output
    assert "rules.json:4: 'Days'" in output


def test_misspelled_filter_is_refused_because_the_rule_would_expire_everything(store):
    rule = {**RULE, "Filter": {"Prefx": "tmp/"}}
    assert "did you mean Prefix" in store.check(status=2, buckets=lake(lifecycle={"Rules": [rule]}))
