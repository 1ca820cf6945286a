"""An action on a row reaches its own key, also if a browser would turn that key into its neighbour's."""

import pytest
from bleepstore_console.moving.entry_names import numbered

from tests.features.browser.screen_checks import HELPERS, Screen, open_screen
from tests.support.accounts import FIRST

pytestmark = pytest.mark.system

FOLDER = "in\r/"
NAMES = ("a\n", "a\r", "a\r\n", "a\ufdd0n", "a", "a ", " a", "\u00e9", "e\u0301", "..")
KEYS = {FOLDER + name for name in NAMES} | {"in\n/a", "in\r\n/a"}
NOTICE = """
return document.readyState === "complete" && !window.isOld
  && document.querySelector(".notice span")?.textContent.startsWith(arguments[0]);
"""
SELECT = """
const keyOf = (row) => new URL(row.querySelector(".name a").href).searchParams.get("object");
for (const row of document.querySelectorAll(".files tbody tr")) {
  if (arguments[0].includes(keyOf(row))) row.querySelector(".mark input").click();
}
"""
SELECTED = {FOLDER + name for name in ("a\n", "a\r", "a\ufdd0n", "a ", "e\u0301", "..")}


@pytest.fixture
def keys(browser, server, s3, make_bucket):
    """``keys()``: of a bucket with versions, whose folder the browser shows."""
    bucket = make_bucket()
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for key in KEYS:
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    open_screen(browser, server.console, FIRST, Screen(f"/buckets/{bucket}?prefix=in%0D/", "#moving"))
    return lambda: {each["Key"] for each in s3.list_objects_v2(Bucket=bucket)["Contents"]}


def act(browser, script, notice):
    browser.run(HELPERS + f"window.isOld = true; setTimeout(() => {{ {script} }})")
    browser.wait(NOTICE, notice)


def test_deletion_and_its_undo_change_only_the_selected_keys(browser, keys):
    browser.run(SELECT, list(SELECTED))
    act(browser, "$('#list .selection [data-action=delete]').click()", "Deleted 6 objects.")
    assert keys() == KEYS - SELECTED
    act(browser, "$('.notice form button').click()", "The deletion was undone.")
    assert keys() == KEYS
    assert browser.url.endswith("?prefix=in%0D/")


def test_copy_and_upload_stay_in_their_folder(browser, keys):
    browser.run(SELECT, list(SELECTED))
    browser.run("document.querySelector('#list .selection [data-action=copy]').click()")
    browser.wait("return !document.querySelector('#destination-dialog .main').disabled")
    act(browser, "$('#destination-dialog .main').click()", "Copied 6 objects")
    act(browser, "upload('new')", "")
    copies = {f"{key} (2)" for key in SELECTED - {f"{FOLDER}.."}} | {f"{FOLDER}. (2)."}
    assert keys() - KEYS == copies | {f"{FOLDER}new"}


@pytest.mark.ci
def test_uploads_get_the_same_numbers_as_moves(browser, keys):
    names = ["a.b/cat.jpg", "a.b/cat", "logs.tar.gz", ".profile", ".tar.gz", "a.", "a.b.c", "a.tar", "a\n.b"]
    script = """
    const {src} = document.querySelector("[src$='/upload.js']");
    const {numbered} = await import(new URL("upload/queue.js", src));
    return arguments[0].map((name) => numbered(name, 2));
    """
    assert browser.run(script, names) == [numbered(name, 2) for name in names]
