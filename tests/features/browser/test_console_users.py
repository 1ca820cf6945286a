"""A new user of the console, and the lines that connect its programs."""

import uuid

from bleepstore.terminal import format_time

from tests.features.browser.console_sign_in import sign_in
from tests.support.accounts import Account

SEND = """
let field;
for (const [id, value] of Object.entries(arguments[0])) (field = document.getElementById(id)).value = value;
field.closest("details").open = true;
setTimeout(() => field.form.querySelector("button").click());
"""
"""Fills the fields with these ids, and sends their form."""


def test_lines_for_the_key_of_a_new_user_are_copied(browser, console, server):
    name = f"user-{uuid.uuid4().hex[:12]}"
    browser.go(f"{console}/users")
    browser.run(
        """
        document.querySelector("main .pop summary").click();
        document.querySelector("#new-user").value = arguments[0];
        document.querySelector("#new-user").form.querySelector("button").click();
        """,
        name,
    )
    copied = browser.wait(
        """
        const button = document.querySelector(".program pre + button");
        if (!button) return "";
        button.click();
        return getSelection().toString();
        """
    )
    assert f"export AWS_ENDPOINT_URL={server.url}\nexport AWS_ACCESS_KEY_ID=AKIA" in copied


def test_refused_key_keeps_the_form_without_the_secret_and_then_signs_in(browser, console, server):
    name = f"user-{uuid.uuid4().hex[:12]}"
    secret = "a chosen secret & more"
    access_key = f"<{name}>'\"+%;="
    browser.go(f"{console}/users")
    browser.run(SEND, {"new-user": name})
    browser.wait("return !!document.querySelector('.program')")
    browser.go(f"{console}/users?user={name}")
    typed = {"key-access-key": access_key, "key-expires": "2099-01-31T12:00", "key-rights": "read-only"}
    browser.run(SEND, {**typed, "key-secret-key": "short"})
    assert "8 to 256" in browser.wait(
        "return document.querySelector('.new-key [role=alert]:focus')?.textContent"
    )
    values = "return arguments[0].map((id) => document.getElementById(id).value)"
    assert browser.run(values, [*typed, "key-secret-key"]) == [*typed.values(), ""]
    browser.run(SEND, {"key-secret-key": secret})
    page = browser.wait("return document.querySelector('.program') && document.body.textContent")
    assert access_key in page
    assert format_time("2099-01-31T12:00Z") in page
    assert secret not in page
    sign_in(browser, console, Account(access_key, secret))
    assert browser.run("return document.querySelector('.leave span').textContent") == access_key
