"""The size of a bucket does not delay its pages. ``tests/performance/console_folder.py`` measures them."""

import shutil

import pytest
from console_sign_in import sign_in
from million_keys import AIM, KEYS, Times, open_folder, start_filled
from warm_server import WarmServer

pytestmark = pytest.mark.system

MIN_ROUNDS, MAX_ROUNDS = 3, 30
REPLY_AIM = 50
"""Milliseconds in which a page arrives."""


@pytest.fixture
def filled(tmp_path):
    server = WarmServer(tmp_path / "server")
    try:
        start_filled(server)
        yield server
    finally:
        server.kill()
        shutil.rmtree(server.directory / "data", ignore_errors=True)  # 300 MB


def test_folder_in_bucket_of_a_million_keys_opens_as_fast_as_in_a_small_one(browser, filled):
    """A busy machine misses the aims with both buckets. Then the best times of both are compared."""
    browser.look()
    sign_in(browser, filled.console)
    times = {bucket: [] for bucket in KEYS}
    for rounds in range(1, MAX_ROUNDS + 1):
        for bucket in KEYS:
            times[bucket].append(open_folder(browser, filled, bucket))
        large, small, full = (Times(*map(min, zip(*times[bucket], strict=True))) for bucket in KEYS)
        # The server reads 10,000 entries to learn that a folder has more, as it does for the sorted one.
        is_sent_fast = large.reply <= max(REPLY_AIM, 2 * small.reply, full.reply)
        is_fast = is_sent_fast and large.opened <= max(AIM, 2 * small.opened)
        if is_fast and rounds >= MIN_ROUNDS:
            break
    assert is_fast, f"a million keys: {large}; 10,000 entries: {full}; a thousand keys: {small}"
    browser.go(f"{filled.console}/buckets/large?after=object-00999998")
    assert "object-00999999" in browser.run("return document.querySelector('#objects').innerText")
    assert "S3's order" in browser.run("return document.querySelector('#unsorted').innerText")
    browser.go(f"{filled.console}/buckets/sorted?sort=name&order=desc")
    shown = browser.run(
        "return [...document.querySelectorAll('#objects tbody tr')].map((row) => row.dataset)"
    )
    assert (shown[0], shown[100]) == ({"folder": "folder-099/"}, {"key": "object-00019799"})
