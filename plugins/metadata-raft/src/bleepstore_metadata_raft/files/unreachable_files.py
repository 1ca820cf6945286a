"""The problem of files whose holders are all down.

Each node counts only the files that it should hold (``copy_problems``). So it reports a file whose copy it
has not received yet, for example with a low ``storage.sync`` or during a drain. No node that runs counts the
files of the other slices, so their share is computed from the placement.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from bleepstore.problems import Problem
from bleepstore.storage import ENDINGS

from bleepstore_metadata_raft.files.placement import Placement


def unreachable_files(
    placement: Placement, silent: Collection[str], healed: Mapping[str, Collection[str]]
) -> Problem | None:
    """The problem, if the members in ``silent`` are the only holders of some slices.

    ``healed``: see :attr:`Roster.healed`.
    """
    holders_of_slices = [_with_substitutes(placement, f"{ending:02x}", healed) for ending in ENDINGS]
    unreachable = [holders for holders in holders_of_slices if holders.issubset(silent)]
    if not unreachable:
        return None
    names = sorted(set().union(*unreachable))
    subject = f"Node {names[0]} does" if len(names) == 1 else f"The nodes {', '.join(names)} do"
    share = len(unreachable) / len(ENDINGS)
    return Problem(
        kind="files-unreachable",
        severity="critical",
        text=f"{subject} not answer, and no other node holds a copy of about {share:.1%} of the files. "
        "The objects with these files cannot be read.",
        remedy="Start the nodes that are down, or repair the network. Do not remove them or clear their "
        "disks: the files would be lost. A higher `storage.replicas` lets more nodes fail at the same time.",
    )


def _with_substitutes(placement: Placement, ending: str, healed: Mapping[str, Collection[str]]) -> set[str]:
    """The holders of a slice, and the members to which ``healing`` has sent its files if they had space."""
    having = set(placement.holders(ending))
    wanted = len(having)
    while True:
        # A substitute may have continued the healing after the next holder died.
        replaced = {dead for healer in having for dead in healed.get(healer, ())}
        remaining = having - replaced
        others = [id for id in placement.order(ending) if id not in having | replaced]
        if len(remaining) >= wanted or not others:
            return having
        having.add(placement.across_zones(others, remaining)[0])
