"""The accounts of a configuration."""

import dataclasses
import re
from typing import Any

from bleepstore.auth.users.accounts import ConfiguredAccounts, canonical_id
from bleepstore.secret import Secret
from bleepstore.settings import AuthSettings


def test_each_key_pair_is_a_separate_account(accounts: Any) -> None:
    first, _ = accounts.credentials("AKIAIOSFODNN7EXAMPLE")
    second, _ = accounts.credentials("second")
    third, _ = accounts.credentials("third")

    assert len({first.id, second.id, third.id}) == 3
    assert first.display_name == "first"
    assert second.display_name == "second"
    assert third.display_name == "third"
    assert accounts.first == first


def test_unknown_key_has_no_account(accounts: Any) -> None:
    for key in ("", "SECOND", "second ", "\xe9", "fourth"):
        assert accounts.credentials(key) is None


def test_account_id_is_configured_or_derived_from_the_access_key(accounts: Any) -> None:
    with_configured_id, _ = accounts.credentials("third")
    with_derived_id, _ = accounts.credentials("second")

    assert with_configured_id.id == "the third"
    assert re.fullmatch("[0-9a-f]{64}", with_derived_id.id)
    assert with_derived_id.id == canonical_id("second")
    assert with_derived_id.id != canonical_id("third")


def test_accounts_are_found_by_id(accounts: Any) -> None:
    assert accounts.by_id("the third").display_name == "third"
    assert accounts.by_id("The Third") is None
    assert accounts.by_id("") is None


def test_accounts_are_found_by_email_address_in_any_case(accounts: Any) -> None:
    """Wire trap 57"""
    assert accounts.by_email("first@example.COM") == accounts.first
    assert accounts.by_email("") is None


def test_empty_email_address_finds_no_account() -> None:
    assert ConfiguredAccounts(AuthSettings()).by_email("") is None


def test_repr_of_an_account_hides_its_secret(accounts: Any, authenticator: Any) -> None:
    """The ``repr`` of settings and accounts has no secret and no key derived from one."""
    settings = AuthSettings(secret_key=Secret("do-not-print"))
    shown = f"{settings} {settings!r} {dataclasses.asdict(settings)} {accounts!r} {authenticator!r}"
    shown += f" {accounts.credentials('second')}"
    assert "do-not-print" not in shown
    assert "second-secret" not in shown


def test_secrets_compare_by_value() -> None:
    assert Secret("a") == Secret("a")
    assert Secret("a") != Secret("b")
    assert Secret("\xe9").matches("\xe9")
    assert not Secret("\xe9").matches("e")
    assert Secret("a") != "a"
