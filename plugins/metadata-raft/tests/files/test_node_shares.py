"""The status shows shares, and suggests weights only if they help."""

import pytest
from bleepstore.problems import NodeStatus
from bleepstore_metadata_raft.files.placement import Placement
from bleepstore_metadata_raft.files.reports.node_shares import NodeShares
from bleepstore_metadata_raft.log.log_contract import LogStatus
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.node_site import Site
from bleepstore_metadata_raft.replication.log_zones import can_spread, crowded_zone, large_zone_warnings


def suggested(sizes, weights=(), host="", replicas=2):
    members = [Member(f"n{at}", f"{host or at}:{9100 + at}") for at in range(len(sizes))]
    sites = {f"n{at}": Site(weight) for at, weight in enumerate(weights)}
    nodes = [NodeStatus(node=f"n{at}", storage_bytes=size) for at, size in enumerate(sizes)]
    return [node.suggested_weight for node in NodeShares(members, sites, (), replicas).add_to(nodes)]


def test_unequal_disks_get_small_whole_weights():
    assert suggested([980, 2000, 1990, 3010]) == [1, 2, 2, 3]
    assert suggested([2000, 3000, 3000, 5000]) == [2, 3, 3, 5]


@pytest.mark.parametrize(
    "arguments",
    [
        {"sizes": [100, 200, 200, 300], "weights": [10, 20, 20, 31]},
        {"sizes": [100, 100, 100, 100], "weights": [1, 2, 2, 3]},
        {"sizes": [100, 110, 120]},
        {"sizes": [100, 900]},
        {"sizes": [100, 200, None]},
        {"sizes": [100, 200, 200, 300], "host": "127.0.0.1"},
        {"sizes": [100, 200, 200, 300], "replicas": 0},
    ],
    ids=["followed", "equal", "similar", "all on both", "silent", "one machine", "shared storage"],
)
def test_no_weights_are_suggested_if_they_would_not_help(arguments):
    assert not any(suggested(**arguments))


@pytest.mark.parametrize(
    ("zones", "copies", "crowded", "is_spreadable"),
    [
        ("abc", 3, "", True),
        ("   ", 3, "", True),
        ("aaa", 3, "", False),
        ("aab", 3, "a", False),
        ("aabc", 3, "a", True),
        ("aabbcc", 5, "", True),
        ("aaabbc", 5, "a", True),
        ("aaabc", 5, "a", False),
        ("aab", 0, "", True),
    ],
)
def test_zone_with_most_copies_of_the_log_is_found(zones, copies, crowded, is_spreadable):
    """The first members keep the log."""
    sites = {f"n{at}": Site(zone=zone.strip()) for at, zone in enumerate(zones)}
    keepers = tuple(sites)[:copies]
    status = LogStatus(1, 1, 1, "n0", keepers, copies, keepers)
    assert crowded_zone(status, sites, sites) == crowded
    assert can_spread(copies, sites, sites) == is_spreadable


@pytest.mark.parametrize(
    ("zones", "large"),
    [("aabc", "a"), ("aa  ", "a"), ("aabb", "ab"), ("aaabc", "a"), ("aabbc", ""), ("aaa", ""), ("ab", "")],
)
def test_zone_with_half_of_the_nodes_causes_a_warning(zones, large):
    sites = {f"n{at}": Site(zone=zone.strip()) for at, zone in enumerate(zones)}
    assert [warning.split()[1] for warning in large_zone_warnings(sites, sites)] == list(large)


def with_silent(silent, replicas=2, sites=None, draining=(), healed=None):
    """The problems of five nodes a to e, with the nodes that report them."""
    members = [Member(id, f"{id}:9100") for id in "abcde"]
    nodes = [NodeStatus(node=id, answers=id not in silent) for id in "edcba"]
    checked = NodeShares(members, sites or {}, draining, replicas, healed or {}).with_problems(nodes)
    return [(node.node, problem) for node in checked for problem in node.problems]


@pytest.mark.parametrize("sites", [{}, {"a": Site(4), "b": Site(4)}], ids=["equal", "weights"])
def test_silent_nodes_with_all_copies_of_some_files_are_critical(sites):
    ((reporter, problem),) = with_silent("ab", sites=sites)
    placement = Placement("abcde", 2, (), sites)
    share = len(set(placement.slices("a")) & set(placement.slices("b"))) / 256
    assert reporter == "c"
    assert problem.id == "files-unreachable"
    assert problem.severity == "critical"
    assert "Nodes a, b do not answer" in problem.text
    assert f"about {share:.1%} of the files" in problem.text


def test_unreachable_files_name_only_their_holders():
    ((_, problem),) = with_silent("ab", replicas=1, draining="b")
    assert problem.text.startswith("Node a does not answer")


@pytest.mark.parametrize(
    "arguments",
    [
        {"silent": "a"},
        {"silent": "ab", "replicas": 3},
        {"silent": "ab", "sites": {"a": Site(zone="rack"), "b": Site(zone="rack")}},
        {"silent": "ab", "draining": "b"},
        {"silent": "abcd", "replicas": 0},
    ],
    ids=["one node", "three copies", "one zone", "drained", "shared storage"],
)
def test_silent_nodes_are_not_critical_if_each_file_has_another_holder(arguments):
    assert with_silent(**arguments) == []


@pytest.mark.parametrize(
    ("silent", "healed", "is_critical"),
    [
        ("ab", {"b": "a"}, False),
        ("ab", {"c": "ab", "d": "ab", "e": "ab"}, True),
        ("abc", {"b": "a", "c": "a"}, True),
        ("abc", {"b": "a", "c": "ab"}, False),
    ],
    ids=["one after the other", "together", "one, then two", "three in turn"],
)
def test_files_are_reachable_if_a_holder_has_healed_them_before_it_failed(silent, healed, is_critical):
    assert bool(with_silent(silent, healed=healed)) == is_critical
