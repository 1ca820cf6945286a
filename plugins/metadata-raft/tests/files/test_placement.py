"""Slices are distributed evenly, and few of them move if a member is added or removed."""

import pytest
from bleepstore_metadata_raft.files.placement import Placement
from hypothesis import given
from hypothesis import strategies as st

members = st.lists(st.text("abcdef0123456789-.:", min_size=1), min_size=1, max_size=9, unique=True)


def holders(placement: Placement) -> list[tuple[str, ...]]:
    return [placement.holders(f"{ending:032x}") for ending in range(256)]


@given(members, st.integers(1, 3), st.randoms())
def test_holders_do_not_depend_on_the_order_of_members(members, replicas, random):
    found = holders(Placement(members, replicas))
    assert all(len(set(one)) == len(one) == min(replicas, len(members)) for one in found)
    random.shuffle(members)
    assert holders(Placement(members, replicas)) == found


@pytest.mark.full
@given(members, st.integers(1, 3))
def test_only_slices_of_the_new_member_move(members, replicas):
    """The removal of a member moves the same slices in reverse."""
    *others, new = members
    for before, after in zip(
        holders(Placement(others, replicas)), holders(Placement(members, replicas)), strict=True
    ):
        assert after == before or new in after
        assert set(after) - {new} <= set(before)


def test_members_have_about_the_same_number_of_slices():
    for count in (2, 3, 5, 8):
        members = [f"10.0.0.{number}:9100" for number in range(count)]
        placement = Placement(members, 2)
        sizes = [len(placement.slices(member)) for member in members]
        assert sum(sizes) == 512
        assert max(sizes) < 1.5 * 512 / count
        assert min(sizes) > 0.5 * 512 / count


def test_member_holds_exactly_its_slices():
    placement = Placement(["a", "b", "c"], 2)
    assert [f"{ending:032x}"[-2:] for ending in placement.slices("a")] == [
        f"{ending:02x}" for ending in range(256) if "a" in placement.holders(f"{ending:032x}")
    ]
