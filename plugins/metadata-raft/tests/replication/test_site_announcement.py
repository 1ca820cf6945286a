"""A zone protects files only after a heartbeat has put it into the roster."""

from types import SimpleNamespace

from bleepstore_metadata_raft.membership.node_site import SITE_LEVEL, Site
from bleepstore_metadata_raft.membership.roster import Roster
from bleepstore_metadata_raft.replication.level_agreement import LevelAgreement
from bleepstore_metadata_raft.replication.site_announcement import SiteAnnouncement


def test_zone_waits_after_the_raise_of_the_level_until_the_roster_has_it():
    replica = SimpleNamespace(name="one", level=SITE_LEVEL, known_level=SITE_LEVEL, roster=Roster())
    announcement = SiteAnnouncement(Site(zone="a"), replica, LevelAgreement(replica))
    assert announcement.is_waiting
    replica.roster.sites = {"one": Site.from_note(announcement.heartbeat_values())}
    assert not announcement.is_waiting
