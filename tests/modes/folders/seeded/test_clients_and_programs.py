"""S3 clients and other programs use one tree at the same time, in both layouts.

No file is lost, no download is mixed or has the metadata of other bytes, no listing lacks the files of a
moved folder, and tags survive an unmount. The seed chooses the actions, and the machine decides their races,
so the checks accept each order. A failed test prints the actions with their results.
"""

import random

import pytest

from tests.modes.folders.seeded.actions import Download
from tests.modes.folders.seeded.served_tree import BrokenPromise, ServedTree
from tests.modes.folders.seeded.steps import Steps
from tests.modes.folders.unscanned import started
from tests.support.runs.chance import SEED, rounds

pytestmark = pytest.mark.system

OLD_MARK_IS_BELIEVED = """
from bleepstore_backend_files.safe_access.folder_identity import FolderIdentity
FolderIdentity._loss = staticmethod(lambda now, known: None)
"""
OLD_ROWS_GO_FIRST = """
scan_round.STABLE_AGE = 10**9
moved_files.NewKeys.keeps = lambda *_: False
"""
PAGED_LISTINGS_ARE_IGNORED = """
paged_listings.PagedListings.note_page = lambda *_, **__: None
"""
ATTRIBUTE_FITS_ALL_BYTES = """
from bleepstore_backend_files.single_files import attributes
from bleepstore_backend_files.single_files import descriptions
attributes.Description.fits = lambda *_: True
descriptions.Descriptions.reject = lambda *_, **__: False
"""
EACH_CTIME_IS_A_CHANGE = """
reading.has_same_bytes = lambda recorded, token: recorded == token
"""
FAULTS = {
    "old_mark_is_believed": ("not mounted|an unmount", OLD_MARK_IS_BELIEVED),
    "old_rows_go_first": ("listing lacks", OLD_ROWS_GO_FIRST),
    "paged_listings_are_ignored": ("listing lacks", PAGED_LISTINGS_ARE_IGNORED),
    "attribute_fits_all_bytes": ("metadata of other bytes", ATTRIBUTE_FITS_ALL_BYTES),
    "each_ctime_is_a_change": ("disturbed: Download", EACH_CTIME_IS_A_CHANGE),
}
"""Faults of release 0.5: how a promise breaks, and the prelude that brings the fault back."""
BOTH_KINDS_OF_ROUNDS = """
import asyncio
from bleepstore_upkeep.rescanning import quick_rounds

async def quick_scan(self, original=quick_rounds.QuickRounds.scan):
    with open(self._services.objects.folder.place + ".rounds", "ab") as rounds:
        await asyncio.to_thread(fcntl.flock, rounds, fcntl.LOCK_SH)
        await original(self)
    return 0.01

scanner.SLOW_ROUND, quick_rounds.QuickRounds.scan = 0, quick_scan
"""


@pytest.fixture(params=["folders-as-buckets", "as-bucket"])
def run(tmp_path, request):
    def run(seed, cycles, fault=""):
        tree = ServedTree(tmp_path, as_bucket=request.param == "as-bucket", fault=fault)
        steps = Steps(tree, random.Random(f"{seed} {request.param}"))
        try:
            started(tree.server)
            for _ in range(cycles):
                steps.cycle()
        finally:
            tree.server.kill()
        assert "Traceback" not in tree.server.log.read_text(), tree.server.log_tail()
        assert steps.done[Download]

    return run


def test_clients_and_programs_share_one_tree(run):
    run(SEED, cycles=1)


@pytest.mark.full
@pytest.mark.parametrize("number", range(rounds(1, 5)))
def test_clients_and_programs_share_one_tree_for_longer(run, number):
    run(f"{SEED} {number}", cycles=rounds(3, 6))


@pytest.mark.full
def test_clients_and_programs_share_one_tree_with_quick_rounds(run):
    run(SEED, cycles=rounds(2, 6), fault=BOTH_KINDS_OF_ROUNDS)


@pytest.mark.full
@pytest.mark.parametrize("fault", FAULTS)
def test_planted_fault_breaks_a_promise(run, fault):
    message, prelude = FAULTS[fault]
    with pytest.raises(BrokenPromise, match=message):
        run("planted", cycles=40, fault=prelude)
