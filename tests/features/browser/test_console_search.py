"""Search while typing, and the choice of objects by keyboard."""

import pytest

from tests.support.accounts import FIRST

TYPE = """
const field = document.querySelector("#search-text");
field.value = arguments[0];
field.dispatchEvent(new Event("input", {bubbles: true}));
"""
FOUND = """
const isDone = document.querySelector("#found [role=status]").textContent !== "Searching…";
const keys = [...document.querySelectorAll("#found input[name=key]")].map((one) => one.value).join();
return isDone && new URLSearchParams(location.search).get("text") === arguments[0] && `found: ${keys}`;
"""
PRESS = """
const [key, shiftKey, ctrlKey] = arguments;
const target = document.activeElement;
target.dispatchEvent(new KeyboardEvent("keydown", {key, shiftKey, ctrlKey, bubbles: true, cancelable: true}));
return [...document.querySelectorAll("#list tbody input:checked")].map((one) => one.value);
"""


@pytest.fixture
def folder(browser, server, s3, bucket):
    """The address of a folder with the objects a, b and c, where the administrator is signed in."""
    for key in ("cats/a", "cats/b", "cats/c", "dogs/category", "dogs/rex"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    browser.go(f"{server.console}/sign-in")
    script = """
        const [access_key, secret_key] = arguments;
        const body = new URLSearchParams({access_key, secret_key});
        return (await fetch("/sign-in", {method: "POST", body})).status;
    """
    assert browser.run(script, FIRST.access_key, FIRST.secret_key) == 200
    address = f"{server.console}/buckets/{bucket}?prefix=cats/"
    browser.go(address)
    return address


def test_typed_text_is_searched_in_the_whole_bucket(browser, folder):
    for text, keys in (
        ("CATE", "dogs/category"),
        ("x", "dogs/rex"),
        ("missing", ""),
        ("s/c", "cats/c,dogs/category"),
    ):
        browser.run(TYPE, text)
        assert browser.wait(FOUND, text) == f"found: {keys}"
    browser.go(browser.url)
    assert browser.wait(FOUND, "s/c") == "found: cats/c,dogs/category"


def test_folder_is_shown_again_without_text(browser, folder):
    browser.run(TYPE, "rex")
    browser.wait(FOUND, "rex")
    browser.run(TYPE, "")
    browser.wait("return document.querySelector('#found').hidden && !document.querySelector('#list').hidden")
    assert browser.url == folder


def test_objects_are_chosen_by_keyboard(browser, folder):
    for key, shift, control, chosen in (
        ("ArrowDown", False, False, []),
        (" ", False, False, ["cats/a"]),
        ("ArrowDown", False, False, ["cats/a"]),
        ("ArrowDown", True, False, ["cats/a", "cats/b", "cats/c"]),
        ("a", False, True, []),
        ("a", False, True, ["cats/a", "cats/b", "cats/c"]),
    ):
        assert browser.run(PRESS, key, shift, control) == chosen
