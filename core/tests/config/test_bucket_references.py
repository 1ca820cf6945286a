"""Settings that name buckets: ``BUCKET``, ``OWNER/BUCKET`` and ``OWNER/*``."""

import pytest
from bleepstore.settings import ConfigError

ACCOUNTS = "auth: {users: [{access_key: tenant, secret_key: secret, user_id: team-a}]}\n"
REPLICATION = "replication: {targets: {far: {access_key: a, secret_key: b, sources: [first, '%s']}}}"
NOTIFICATIONS = "notifications: {targets: {jobs: {type: webhook, url: 'http://a', sources: [first, '%s']}}}"
LISTS = {
    "replication.targets.far.sources[1]": REPLICATION,
    "notifications.targets.jobs.sources[1]": NOTIFICATIONS,
}
SETTINGS = {
    "server.websites.a.example": "server: {websites: {a.example: '%s'}}",
    "buckets[1]": "buckets: [first, '%s']",
    **LISTS,
}


@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize("entry", ["photos", "tenant/photos", "team-a/photos", "bleepstore/photos"])
def test_owner_is_an_access_key_or_a_user_id(load_text, setting, entry):
    assert load_text(ACCOUNTS + SETTINGS[setting] % entry).warnings == ()


@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ("tennant/photos", "access_key or user_id 'tennant'"),
        ("/photos", "expected BUCKET or OWNER/BUCKET"),
        ("photo*", "'photo*' is not a valid bucket name"),
        ("tenant/", "'' is not a valid bucket name"),
        ("tenant/photo*", "'photo*' is not a valid bucket name"),
    ],
)
def test_invalid_entry_is_refused_with_its_place(load_text, setting, entry, message):
    with pytest.raises(ConfigError) as caught:
        load_text(ACCOUNTS + SETTINGS[setting] % entry)
    assert f"c.yaml:2: {setting}: " in str(caught.value)
    assert message in str(caught.value)


@pytest.mark.parametrize("setting", SETTINGS)
def test_only_sources_can_name_all_buckets_of_an_account(load_text, setting):
    text = ACCOUNTS + SETTINGS[setting] % "tenant/*"
    if setting in LISTS:
        assert load_text(text).warnings == ()
    else:
        with pytest.raises(ConfigError, match="not a valid bucket name"):
            load_text(text)


@pytest.mark.parametrize("setting", LISTS)
def test_star_without_an_owner_is_refused_in_sources(load_text, setting):
    with pytest.raises(ConfigError, match=r"write OWNER/\*"):
        load_text(LISTS[setting] % "*")


def test_bucket_with_two_owners_is_refused(load_text):
    with pytest.raises(ConfigError, match=r"bucket photos .*different owner"):
        load_text(ACCOUNTS + "buckets: [photos, tenant/photos]")
