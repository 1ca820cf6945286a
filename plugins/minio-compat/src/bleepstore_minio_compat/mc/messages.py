"""Results and errors in the forms of ``mc``: lines of text, or with ``--json`` one document a line."""

from __future__ import annotations

import json
import sys
from dataclasses import dataclass
from typing import Any

from bleepstore.terminal import print_result, printable


class Failure(Exception):
    """The command failed for one target, or for all. ``message`` has the step, and ``cause`` the reason."""

    def __init__(self, message: str, cause: str = "") -> None:
        super().__init__(f"{message} {cause}".rstrip())
        self.message = message
        self.cause = cause


@dataclass
class Output:
    """Prints messages, and remembers whether one was an error."""

    as_json: bool
    has_failed: bool = False

    def result(self, text: str, **fields: Any) -> None:
        """Print ``text``, or with ``--json`` the fields."""
        print_result(_document(status="success", **fields) if self.as_json else text)

    def error(self, failure: Failure) -> None:
        """Report an error. JSON is written to standard output, as ``mc`` does."""
        self.has_failed = True
        if self.as_json:
            error = {"message": failure.message, "cause": {"message": failure.cause}, "type": "error"}
            print_result(_document(status="error", error=error))
        else:
            self.note(f"<ERROR> {str(failure).removesuffix('.')}.")

    def note(self, text: str) -> None:
        """Write a line to standard error."""
        sys.stderr.write(f"mc: {printable(text)}\n")


def _document(**fields: Any) -> str:
    return json.dumps(fields, separators=(",", ":"))
