"""The keys that ``bleepstore user`` prints."""

from __future__ import annotations

import shlex

import pytest

from tests.support.query_calls import KeyPair


def exported(output: str) -> dict[str, str]:
    """The variables of the ``export`` lines."""
    lines = [shlex.split(line) for line in output.splitlines()]
    return dict(words[1].split("=", 1) for words in lines if words[0] == "export")


def pair_in(output: str) -> KeyPair:
    values = exported(output)
    return KeyPair(
        "", values["AWS_ACCESS_KEY_ID"], values["AWS_SECRET_ACCESS_KEY"], values.get("AWS_SESSION_TOKEN")
    )


def sign_as(monkeypatch: pytest.MonkeyPatch, pair: KeyPair) -> None:
    """Let further commands sign with these keys."""
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", pair.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", pair.secret_key)
