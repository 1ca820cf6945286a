"""The dialogs for new folders, renames, moves and copies, and dragging. They pass `screen_checks.py`."""

import pytest

from tests.features.browser.screen_checks import Screen, faults_of_screen, open_screen
from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.iam_policies import allow, policy
from tests.support.query_calls import connect

pytestmark = pytest.mark.system

MARKUP = "<img src=x onerror=alert(1)>"
LONG = "a_long_name_without_any_spaces_" * 3
KEYS = {"in/cat.jpg", "in/dog.jpg", "in/2026/dog.jpg", f"in/{MARKUP}/", f"in/{LONG}/"}
NOTICE = "return document.querySelector('.notice span')?.textContent.startsWith(arguments[0])"
PRESS = """
const buttons = [...document.querySelectorAll(`${arguments[0]} :is(button, .button)`)];
const button = buttons.find((each) => each.textContent.trim() === arguments[1] && !each.disabled);
if (button?.checkVisibility()) return !!setTimeout(() => button.click());
"""


@pytest.fixture
def keys(browser, server, s3, make_bucket):
    """``keys()``: of the bucket whose folder ``in/`` the browser shows."""
    bucket = make_bucket()
    for key in KEYS:
        s3.put_object(Bucket=bucket, Key=key, Body=b"" if key.endswith("/") else key.encode())
    open_screen(browser, server.console, FIRST, Screen(f"/buckets/{bucket}?prefix=in/", "#moving"))
    return lambda name=bucket: {each["Key"] for each in s3.list_objects_v2(Bucket=name).get("Contents", ())}


def press(browser, place, text):
    browser.wait(PRESS, place, text)


def select(browser, *names):
    for name in names:
        browser.run("document.querySelector(`.files [value='${arguments[0]}']`).click()", name)


def enter_name(browser, name, button):
    browser.wait("return document.querySelector('#name-dialog').open")
    browser.run("document.querySelector('#entry-name').value = arguments[0]", name)
    press(browser, "#name-dialog", button)


def test_folder_is_created_and_renamed_from_its_menu(browser, keys):
    press(browser, "#folder", "New folder")
    enter_name(browser, "2026", "Create")
    browser.wait("return !document.querySelector('#name-dialog [role=alert]').hidden")
    assert faults_of_screen(browser, "new folder") == []
    enter_name(browser, "new", "Create")
    browser.wait(NOTICE, "Created the folder new.")
    browser.wait("return document.readyState === 'complete'")
    browser.run("document.querySelector(`[data-folder='in/new/'] .more button`).click()")
    press(browser, "#row-menu", "Rename")
    enter_name(browser, "newer", "Rename")
    browser.wait(NOTICE, "Renamed new/ to newer/.")
    assert keys() == KEYS | {"in/newer/"}


def test_selection_moves_with_the_picker_a_question_and_undo(browser, keys):
    select(browser, "in/cat.jpg", "in/dog.jpg")
    press(browser, "#list .selection", "Move")
    browser.wait("return document.querySelector('.destinations').textContent.includes(arguments[0])", MARKUP)
    assert browser.run("return document.querySelector('#destination-dialog .main').disabled")
    assert faults_of_screen(browser, "destination") == []
    press(browser, "#destination-dialog", "2026")
    press(browser, "#destination-dialog", "Move here")
    browser.wait("return !!document.querySelector('dialog[open] .outcome')")
    assert faults_of_screen(browser, "taken name") == []
    press(browser, "#operation-dialog", "Keep both")
    browser.wait(NOTICE, "Moved 2 objects to in/2026/.")
    assert keys() - KEYS == {"in/2026/cat.jpg", "in/2026/dog (2).jpg"}
    browser.wait("return document.readyState === 'complete'")
    press(browser, "#notices", "Undo")
    browser.wait(NOTICE, "Undid the move of 2 objects.")
    assert keys() == KEYS


def test_copy_to_a_new_folder_reports_its_failure(browser, s3, keys):
    select(browser, "in/cat.jpg", "in/dog.jpg")
    s3.delete_object(
        Bucket=browser.run("return document.querySelector('#moving').dataset.bucket"), Key="in/dog.jpg"
    )
    press(browser, "#list .selection", "Copy")
    press(browser, "#destination-dialog", "New folder")
    enter_name(browser, "pets", "Create")
    browser.wait("return document.querySelector('#destination-dialog [aria-current]').textContent === 'pets'")
    press(browser, "#destination-dialog", "Copy here")
    browser.wait("return !!document.querySelector('dialog[open] .outcome')")
    assert faults_of_screen(browser, "incomplete copy") == []
    assert keys() - KEYS == {"in/pets/", "in/pets/cat.jpg"}
    press(browser, "#operation-dialog", "Undo")
    browser.wait(NOTICE, "Undid the copy of 1 object.")


def rename_folder(browser, folder):
    browser.wait("return document.readyState === 'complete' && !document.querySelector('dialog[open]')")
    browser.run("document.querySelector(`[data-folder='${arguments[0]}'] .more button`).click()", folder)
    press(browser, "#row-menu", "Rename")
    enter_name(browser, "2027", "Rename")
    return browser.wait("return document.querySelector('dialog[open] .outcome')?.textContent")


def test_rename_of_a_shared_folder_asks_first(browser, server, keys):
    iam = connect(server.url, "iam", FIRST)
    bucket = browser.run("return document.querySelector('#moving').dataset.bucket")
    iam.create_user(UserName=bucket)
    rights = policy(allow("s3:GetObject", f"{bucket}/in/2026/*"))
    iam.put_user_policy(UserName=bucket, PolicyName="rights", PolicyDocument=rights)
    assert f"Access is lost for {bucket}." in rename_folder(browser, "in/2026/")
    assert faults_of_screen(browser, "changed rights") == []
    press(browser, ".outcome", "Cancel")
    browser.wait(NOTICE, "Nothing was renamed.")
    assert keys() == KEYS
    rename_folder(browser, "in/2026/")
    press(browser, "#operation-dialog", "Rename anyway")
    browser.wait(NOTICE, "Renamed 2026/ to 2027/.")


def test_rename_beyond_the_quota_is_refused_in_a_dialog(browser, server, s3, keys):
    bucket = browser.run("return document.querySelector('#moving').dataset.bucket")
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=bucket, Key="in/2026/dog.jpg", Body=b"a version")
    pair = {"BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key}
    run("admin", "quota", bucket, "--objects", "6", "--endpoint", server.url, environ=pair)
    assert "Nothing was renamed. The quota" in rename_folder(browser, "in/2026/")
    assert faults_of_screen(browser, "refused rename") == []
    assert keys() == KEYS


def test_progress_is_shown_and_cancel_stops_the_move(browser, keys):
    hold_the_work = """
    const {open, send} = XMLHttpRequest.prototype;
    XMLHttpRequest.prototype.open = function (method, url) { this.url = url; open.call(this, method, url); };
    XMLHttpRequest.prototype.send = function (body) {
      if (this.url.endsWith("/run")) return void (window.release = () => send.call(this, body));
      if (this.url.endsWith("/cancel")) this.addEventListener("load", release);
      send.call(this, body);
    };
    """
    browser.run(hold_the_work)
    browser.drag("[data-key='in/cat.jpg'] .size", "[data-folder='in/2026/']")
    browser.wait("return document.querySelector('#operation-dialog').open")
    assert faults_of_screen(browser, "progress of a move") == []
    press(browser, "#operation-dialog", "Cancel")
    browser.wait(NOTICE, "Nothing was moved.")
    assert keys() == KEYS


def test_rows_are_dragged_to_the_path_and_to_a_bucket(browser, s3, keys):
    other = "a-drag-target"  # at the top of the list
    s3.create_bucket(Bucket=other)
    select(browser, "in/cat.jpg", "in/2026/")
    browser.drag("[data-key='in/cat.jpg'] .name a", ".path a")
    browser.wait(NOTICE, "Moved 2 objects")
    assert keys() - KEYS == {"cat.jpg", "2026/dog.jpg"}
    browser.wait("return document.readyState === 'complete'")
    browser.drag("[data-key='in/dog.jpg'] .name a", f".side a[href='/buckets/{other}']")
    browser.wait(NOTICE, "Moved dog.jpg")
    assert keys(other) == {"dog.jpg"}
