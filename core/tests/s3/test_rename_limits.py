"""RenameObject: engines without it, the limit of tokens, and a source that changes after authorization."""

import sqlite3
from contextlib import closing
from typing import Any

import pytest
from bleepstore.s3.object import rename_source
from bleepstore.sqlite.apply import object_renames

pytestmark = pytest.mark.anyio


async def rename(house: Any, old: str, new: str, **headers: str) -> int:
    answer = await house.send("PUT", f"/bucket/{new}?renameObject", x_amz_rename_source=old, **headers)
    return int(answer.status)


async def test_rename_without_source_or_support_is_never_an_upload(house: Any) -> None:
    await house.put("/bucket/a", b"a")
    assert (await house.send("PUT", "/bucket/a?renameObject", b"other")).status == 400
    house.engine.renames = False
    assert await rename(house, "b", "a") == 501
    assert (await house.send("GET", "/bucket/a")).body == b"a"


async def test_oldest_token_is_deleted_at_the_limit(house: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(object_renames, "MAX_TOKENS", 2)
    await house.put("/bucket/a", b"a")
    for expected in ([200, 200, 200], [404, 200, 200]):
        statuses = [await rename(house, old, new, x_amz_client_token=old) for old, new in ("ab", "bc", "cd")]
        assert statuses == expected


@pytest.mark.parametrize(
    ("query", "body"),
    [
        ("tagging", b"<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"),
        ("annotation&annotationName=n", b"text"),
    ],
)
async def test_source_that_changes_during_the_rename_is_authorized_again(
    house: Any, monkeypatch: pytest.MonkeyPatch, query: str, body: bytes
) -> None:
    await house.put("/bucket/a", b"a")
    authorize = rename_source.authorize_rename
    authorized = []

    async def authorize_then_change(x: Any, source: Any) -> bool:
        is_annotated = await authorize(x, source)
        authorized.append(is_annotated or source.properties.tags is not None)
        await house.put(f"/bucket/a?{query}", body)
        return is_annotated

    monkeypatch.setattr(rename_source, "authorize_rename", authorize_then_change)
    assert await rename(house, "a", "b") == 200
    assert authorized == [False, True]


async def test_source_that_appears_after_the_search_is_not_in_another_bucket(house, monkeypatch):
    reject = rename_source._reject_other_sources

    async def upload_then_reject(*arguments):
        await house.put("/bucket/a", b"a")
        await reject(*arguments)

    monkeypatch.setattr(rename_source, "_reject_other_sources", upload_then_reject)
    assert await rename(house, "/bucket/a", "b") == 404
    assert (await house.send("GET", "/bucket/a")).body == b"a"


async def test_misplaced_annotation_is_damage_and_not_a_changed_source(house, monkeypatch, tmp_path):
    for path in ("a", "other", "other?annotation&annotationName=n"):
        await house.put(f"/bucket/{path}", b"text")

    async def authorize_then_damage(x, source):
        with closing(sqlite3.connect(tmp_path / "metadata.db", isolation_level=None)) as db:
            db.execute("UPDATE annotations SET key = ?, seq = ?", (b"a", source.seq))
        return False

    monkeypatch.setattr(rename_source, "authorize_rename", authorize_then_damage)
    answer = await house.send("PUT", "/bucket/b?renameObject", x_amz_rename_source="a")
    assert answer.status >= 500
    assert (await house.send("GET", "/bucket/b")).status == 404
