"""The size of a bucket does not delay its pages."""

import shutil
from pathlib import Path

import pytest

from tests.features.browser.console_sign_in import sign_in
from tests.features.browser.million_keys import AIM, KEYS, open_folder, start_filled
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

MIN_ROUNDS = 3
MAX_ROUNDS = 30
COUNTED_PAGES = 10


@pytest.fixture
def filled(tmp_path):
    server = ServerProcess(tmp_path / "server")
    try:
        start_filled(server)
        yield server
    finally:
        server.kill()
        shutil.rmtree(server.directory / "data", ignore_errors=True)  # 300 MB


def processor_ticks(server):
    fields = Path(f"/proc/{server.process.pid}/stat").read_text().rpartition(")")[2].split()
    return int(fields[11]) + int(fields[12])


def ticks_for_pages(browser, server, bucket):
    before = processor_ticks(server)
    for _ in range(COUNTED_PAGES):
        assert (
            browser.run("return (await (await fetch(arguments[0])).text()).length", f"/buckets/{bucket}")
            > 10_000
        )
    return processor_ticks(server) - before


def test_folder_in_bucket_of_a_million_keys_opens_as_fast_as_in_a_small_one(browser, filled):
    """Elapsed times say little on a busy machine. So the server's part is measured in processor time."""
    browser.look()
    sign_in(browser, filled.console)
    in_browser = {"large": [], "small": []}
    for rounds in range(1, MAX_ROUNDS + 1):
        for bucket, samples in in_browser.items():
            times = open_folder(browser, filled, bucket)
            samples.append(times.opened - times.reply)
        is_fast = min(in_browser["large"]) <= max(AIM, 2 * min(in_browser["small"]))
        if is_fast and rounds >= MIN_ROUNDS:
            break
    assert is_fast, in_browser
    # The server reads 10,000 entries to learn that a folder has more, as it does for the sorted one.
    ticks = {bucket: ticks_for_pages(browser, filled, bucket) for bucket in KEYS}
    assert ticks["large"] < 1.5 * ticks["sorted"], ticks
    assert ticks["sorted"] < 15 * ticks["small"], ticks
    browser.go(f"{filled.console}/buckets/large?after=object-00999998")
    assert "object-00999999" in browser.run("return document.querySelector('#objects').innerText")
    assert "S3's order" in browser.run("return document.querySelector('#unsorted').innerText")
    browser.go(f"{filled.console}/buckets/sorted?sort=name&order=desc")
    shown = browser.run(
        "return [...document.querySelectorAll('#objects tbody tr')].map((row) => row.dataset)"
    )
    assert shown[0] == {"folder": "folder-099/"}
    assert shown[100] == {"key": "object-00019799"}
