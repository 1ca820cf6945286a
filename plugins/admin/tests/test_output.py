"""Long lists in the output of commands."""

import json
from argparse import Namespace
from collections.abc import Iterator
from contextlib import nullcontext

import pytest
from bleepstore.cli import output
from bleepstore.user_input.bucket_addresses import address
from bleepstore_admin.commands import uploads_command

UPLOAD = {
    "bucket": "b",
    "key": "k",
    "begun": "2026-01-31T10:05:00Z",
    "last_part": None,
    "parts": 0,
    "bytes": 0,
}


@pytest.mark.parametrize("as_json", [True, False])
def test_uploads_are_printed_while_the_server_lists_them(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], as_json: bool
) -> None:
    printed = ""

    def pages(element: str, *path: str) -> Iterator[object]:
        nonlocal printed
        for number in range(5):
            yield {**UPLOAD, "id": f"upload-{number}"}
            printed += capsys.readouterr().out
            assert number < 2 or f"upload-{number - 2}" in printed

    monkeypatch.setattr(output, "GROUP", 1)
    monkeypatch.setattr(output, "admin_client", lambda _: nullcontext(Namespace(pages=pages)))
    assert uploads_command.run(Namespace(json=as_json, bucket=address("b"), abort=None)) == 0
    printed += capsys.readouterr().out
    assert [f"upload-{number}" in printed for number in range(6)] == [*[True] * 5, False]
    if as_json:
        assert len(json.loads(printed)["uploads"]) == 5
