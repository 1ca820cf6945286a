"""A deleted file is back after three clicks, and the screens on the way pass `screen_checks.py`."""

import pytest

from tests.faults.backups.saved_store import SavedStore
from tests.faults.backups.scheduled import backing_up
from tests.features.browser.console_sign_in import sign_in
from tests.features.browser.screen_checks import faults_of_screen

pytestmark = pytest.mark.system

LONG = "2026/tax_" + "a_long_name_without_any_spaces_" * 3 + ".txt"
SHOWS = "return document.readyState === 'complete' && !!document.querySelector(arguments[0])"


def test_deleted_file_is_back_after_three_clicks(browser, tmp_path):
    store = SavedStore(tmp_path)
    store.put(
        {"papers/2026/tax.pdf": b"tax" * 50_000, "papers/2026/tax.txt": b"kept", f"papers/{LONG}": b"text"}
    )
    store.back_up()
    with backing_up(store, "1h", forked=False) as server:
        page = f"{server.console}/backups"
        server.s3.delete_object(Bucket="papers", Key="2026/tax.pdf")
        server.s3.put_object(Bucket="papers", Key=LONG, Body=b"newer")
        browser.look()
        sign_in(browser, server.console)
        browser.click_until(".side [href='/backups']", page)
        browser.wait("return document.activeElement.name === 'path'")
        browser.run("document.execCommand('insertText', false, 'papers/2026/tax')")
        browser.wait(SHOWS, "table.backups")
        browser.click_until(".backup-search button", page)
        browser.wait(SHOWS, ".backup-files")
        browser.click_until(".backup-files tr:first-child button", page)
        browser.wait(SHOWS, "#copy a[href*='object=2026/tax.pdf']")
        assert server.read("papers", "2026/tax.pdf") == b"tax" * 50_000

        browser.click_until("[action='/backups/run'] button", page)
        browser.wait(SHOWS, "#run .badge.good")
        browser.wait(SHOWS, "table.backups")
        assert faults_of_screen(browser, "backups and a file from them") == []
        browser.click_until(".backup-files tr:last-child button", f"{page}/copy")
        assert faults_of_screen(browser, "question before replacing") == []
