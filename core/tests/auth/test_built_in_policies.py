"""Permissions on a bucket or a folder: their statements, and the names of their policies."""

from __future__ import annotations

import pytest
from bleepstore.auth.iam_rules import NAME
from bleepstore.auth.users.built_in_policies import (
    RIGHTS,
    call_to_grant,
    document,
    granted_rights,
    rights_in,
    statements,
)

FOLDERS = [
    "raw/",
    "Raw/",
    "a/b/",
    "a+b/",
    "a=2Bb/",
    "a b/",
    "a,b@c~/",
    "/",
    "größe/",
    "*?$/",
    "${*}/",
    "%41/",
]
LONG_FOLDERS = ["x" * 200 + "1/", "x" * 200 + "2/", "é" * 100 + "/"]


def policy_name(place: str) -> str:
    _, parameters = call_to_grant("read-only", place)
    return parameters["PolicyName"]


def test_policy_names_of_folders_are_valid_and_unique() -> None:
    names = [policy_name(f"lake/{folder}") for folder in ("", *FOLDERS, *LONG_FOLDERS)]

    assert len(set(names)) == len(names)
    for name in names:
        assert NAME.fullmatch(name)


def test_last_slash_is_optional() -> None:
    assert call_to_grant("admin", "lake/raw") == call_to_grant("admin", "lake/raw/")
    assert call_to_grant("admin", "lake/") == call_to_grant("admin", "lake")


@pytest.mark.parametrize("place", ["lake", *(f"lake/{folder}" for folder in FOLDERS)])
def test_policy_name_shows_the_rights(place: str) -> None:
    assert granted_rights(policy_name(place)) == f"read-only:{place}"


@pytest.mark.parametrize("name", ["own", "me@example.com", "admin@", policy_name(f"lake/{LONG_FOLDERS[0]}")])
def test_other_policy_name_shows_no_rights(name: str) -> None:
    assert granted_rights(name) is None


@pytest.mark.parametrize("rights", RIGHTS)
def test_statements_show_their_rights(rights: str) -> None:
    places = ["lake", *(f"lake/{folder}" for folder in FOLDERS + LONG_FOLDERS)]
    all_statements = list(statements(rights, ""))  # for all buckets
    for place in places:
        all_statements += statements(rights, place)

    shown = rights_in(document(*all_statements))

    assert shown == [rights, *(f"{rights}:{place}" for place in places)]


def test_other_statements_show_no_rights() -> None:
    without_last_statement = document(*statements("read-only", "lake/raw/")[:-1])
    assert rights_in(without_last_statement) is None
    assert rights_in('{"Statement": {"Effect": "Deny", "Action": "*", "NotResource": "*"}}') is None


def test_wildcards_in_folder_are_escaped() -> None:
    assert statements("admin", "lake/*?$")[0]["Resource"] == "arn:aws:s3:::lake/${*}${?}${$}/*"


@pytest.mark.parametrize("place", ["/raw/", "*", "Lake/raw/", "lake/" + "x" * 1024, "lake/\udcff"])
def test_invalid_place_is_refused(place: str) -> None:
    with pytest.raises(ValueError, match=r"valid bucket name|bytes of UTF-8"):
        call_to_grant("admin", place)
