"""Slices follow the weights, copies go to different zones, and few slices move after a change."""

import hashlib
from collections import Counter

import pytest
from bleepstore_metadata_raft.files.placement import Placement
from bleepstore_metadata_raft.files.quotas import SLICE, quotas
from bleepstore_metadata_raft.membership.node_site import Site, zone_of
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import rounds

NAMES = [f"{ending:032x}" for ending in range(256)]
SITES = st.dictionaries(
    st.text("abcdef", min_size=1, max_size=3),
    st.builds(Site, st.sampled_from([1, 2, 3, 7, 10**6]), st.sampled_from(["", "x", "y", "z"])),
    min_size=1,
    max_size=8,
)


def place(weights, zones="", replicas=2, draining=()):
    """Members n0, n1 and so on. ``zones``: a letter for each."""
    sites = {f"n{at}": Site(weight, zones[at : at + 1]) for at, weight in enumerate(weights)}
    return Placement(list(sites), replicas, draining, sites)


def sizes(placement, count):
    return [len(placement.slices(f"n{at}")) for at in range(count)]


@pytest.mark.parametrize(
    ("weights", "zones", "replicas", "expected"),
    [
        ([1, 2, 2, 3], "", 2, [64, 128, 128, 192]),
        ([1, 2, 2, 3], "", 1, [32, 64, 64, 96]),
        ([1, 2, 2, 3], "abca", 2, [64, 128, 128, 192]),
        ([1, 1, 100], "", 2, [128, 128, 256]),
        ([1, 3, 1], "aab", 2, [64, 192, 256]),
        ([1, 1, 1, 1], "aabc", 2, [128, 128, 128, 128]),
        ([1, 1, 1, 1], "aabb", 3, [192, 192, 192, 192]),
    ],
)
def test_slices_follow_the_weights_within_the_limits(weights, zones, replicas, expected):
    placement = place(weights, zones, replicas)
    assert sizes(placement, len(weights)) == expected
    assert placement.is_even == (len(set(expected)) == 1)


@settings(max_examples=rounds(8, 40), deadline=None)
@given(SITES, st.integers(1, 4))
def test_any_sites_get_their_quotas_and_even_zones(sites, replicas):
    sites = {**sites, "other": Site(4)}
    placement = Placement(list(sites), replicas, (), sites)
    zones = {id: zone_of(id, sites) for id in sites}
    reverse = Placement(list(sites)[::-1], replicas, (), sites)
    for name in NAMES:
        assert placement.order(name) == reverse.order(name)
        assert sorted(placement.order(name)) == sorted(sites)
        used = Counter(zones[id] for id in placement.holders(name))
        assert all(used[zones[id]] >= max(used.values()) - 1 for id in placement.order(name)[replicas:])
    weights = {id: site.weight for id, site in sites.items()}
    for id, quota in quotas(weights, zones, min(replicas, len(sites))).items():
        assert abs(len(placement.slices(id)) - quota / SLICE) < 2


def test_drained_member_is_last_and_holders_are_those_after_its_removal():
    drained = place([1, 2, 2, 3], "aabc", draining={"n3"})
    removed = place([1, 2, 2], "aab")
    assert all(drained.order(name) == (*removed.order(name), "n3") for name in NAMES)


@pytest.mark.parametrize("weights", [[1, 2, 2, 3, 2], [1, 2, 3, 3], [1, 2, 2]])
def test_change_moves_little_more_than_the_minimum(weights):
    before = place([1, 2, 2, 3])
    after = place(weights)
    moved = sum(len({*after.holders(name)} - {*before.holders(name)}) for name in NAMES)
    assert moved <= 1.6 * sum(
        max(0, new - old) for old, new in zip(sizes(before, 5), sizes(after, 5), strict=True)
    )


def test_orders_are_those_of_feature_level_16():
    """Nodes that compute other orders would move files back and forth."""
    placements = [place([1, 2, 2, 3]), place([1] * 7, "aabbcca"), place([5, 1, 2, 9, 4], "aabb", 3)]
    text = repr([placement.order(name) for placement in placements for name in NAMES])
    assert hashlib.sha256(text.encode()).hexdigest()[:16] == "7521bab217b064f9"
