"""Signs a browser in to the console."""

from __future__ import annotations

from tests.features.browser.webdriver import Browser
from tests.support.accounts import FIRST, Account


def sign_in(browser: Browser, address: str, account: Account = FIRST, to: str = "") -> None:
    """Enter the keys of an account, as a person does. ``to``: the address afterwards, if it is another."""
    browser.go(f"{address}/sign-in")
    browser.run(
        """
        const [access, secret] = arguments;
        document.querySelector("#access-key").value = access;
        document.querySelector("#secret-key").value = secret;
        """,
        account.access_key,
        account.secret_key,
    )
    browser.click_until("form:last-of-type button", f"{to or address}/", but=f"{to or address}/sign-in")
