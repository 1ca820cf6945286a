"""The settings ``cluster.weight`` and ``cluster.zone``, and their way through the roster."""

import json

import pytest
from bleepstore_metadata_raft.membership.node_site import SITE_LEVEL, Site
from bleepstore_metadata_raft.membership.roster import Roster
from bleepstore_metadata_raft.settings import ClusterSettings

SITE = Site(3, "rack-1")


def note(kind, site=SITE, disk="disk"):
    return {"kind": kind, "node": "a", "disk": disk, "address": "a:1", **site.to_note()}


@pytest.mark.parametrize("weight", [0, -1, 1_000_001, 10**30])
def test_weight_out_of_range_is_refused(weight):
    with pytest.raises(ValueError, match="weight: expected 1 to 1000000"):
        ClusterSettings(weight=weight)


@pytest.mark.parametrize("zone", ["rack 1", "-a", "a\n", "zöne", "a" * 64, "${ZONE}"])
def test_zone_with_other_characters_is_refused(zone):
    with pytest.raises(ValueError, match="zone: expected at most 63 letters"):
        ClusterSettings(zone=zone)


def test_default_settings_are_not_announced():
    settings = ClusterSettings()
    assert Site(settings.weight, settings.zone).to_note() == {}


def test_roster_ignores_sites_below_their_level():
    roster = Roster()
    roster.apply(1, note("in"))
    roster.apply(2, note("beat"))
    assert roster.sites == {}
    assert roster.number == 1


def test_only_a_changed_site_changes_the_number_and_a_dump_keeps_it():
    roster = Roster()
    loaded = Roster()
    roster.apply(1, note("in"), level=SITE_LEVEL)
    roster.apply(2, note("beat"), level=SITE_LEVEL)
    roster.apply(3, note("beat", Site(), disk="another"), level=SITE_LEVEL)
    loaded.load(json.loads(json.dumps(roster.dump())))
    assert loaded.sites == {"a": SITE}
    assert loaded.number == 1
    loaded.apply(4, note("beat", Site()), level=SITE_LEVEL)
    assert loaded.sites == {}
    assert loaded.number == 4


def test_site_survives_a_new_log_and_is_removed_with_its_member():
    roster = Roster()
    roster.apply(1, note("in"), level=SITE_LEVEL)
    roster.take_all_out()
    assert roster.sites == {"a": SITE}
    roster.apply(2, {"kind": "remove", "node": "b", "of": "a"}, level=SITE_LEVEL)
    assert roster.sites == {}
