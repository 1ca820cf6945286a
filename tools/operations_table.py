"""Generates the table of all S3 operations and their status in ``docs/reference/operations.md``.

``python tools/operations_table.py`` writes it between two markers in the page.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path

from bleepstore.access import Scope
from bleepstore.exchange import Operation
from bleepstore.s3.table import EXCLUDED
from bleepstore.s3.unimplemented import FALLBACK_ROWS, UNCONFIGURED
from built_in_operations import ROWS
from generated_part import replace_part, update

ROOT = Path(__file__).parent.parent
PAGE = ROOT / "docs/reference/operations.md"
PATHS = {Scope.SERVICE: "/", Scope.BUCKET: "/{Bucket}", Scope.OBJECT: "/{Bucket}/{Key}"}
WORKS = "works"
UNSET = "nothing configured"
UNBUILT = "501"


def table() -> str:
    """The introduction and the table. Operations that work come first."""
    by_status: dict[str, list[Operation]] = {WORKS: [], UNSET: [], UNBUILT: []}
    for row in ROWS:
        by_status[status(row)].append(row)
    works, unset, unbuilt = (len(rows) for rows in by_status.values())
    lines = [
        f"The table is based on the S3 model in botocore {model_version()}.",
        f"{works} operations work. {unset} operations respond as AWS does for a bucket with *{UNSET}*,",
        f"because many tools call them. {unbuilt} operations return `501 NotImplemented`. The table",
        f"omits {' and '.join(sorted(EXCLUDED))}.",
        "",
        "| operation | request | status |",
        "|---|---|---|",
    ]
    for name, rows in by_status.items():
        for row in rows:
            note = f"{name} with a plugin" if row in FALLBACK_ROWS else name
            note += ", except on test servers with cold storage" if row.name == "RestoreObject" else ""
            lines.append(f"| {' / '.join((row.name, *row.aliases))} | `{request(row)}` | {note} |")
    return "\n".join(lines) + "\n"


def model_version() -> str:
    """The pinned version of botocore. The page must not depend on the installed one."""
    (version,) = re.findall(r"^botocore==(\S+)", (ROOT / "constraints.txt").read_text(), re.MULTILINE)
    return str(version)


def status(row: Operation) -> str:
    if row.handler is None:
        return WORKS if row in FALLBACK_ROWS else UNBUILT
    return UNSET if row.handler is UNCONFIGURED.get(row.name) else WORKS


def request(row: Operation) -> str:
    """Method, path, query and headers of an operation."""
    query = "?" + "&".join(row.query) if row.query else ""
    return " ".join((row.method, PATHS[row.scope] + query, *row.headers))


def replaced(text: str) -> str:
    """The page with a new table. Raises ValueError if its markers are missing."""
    return replace_part(text, "operations", table())


if __name__ == "__main__":
    sys.exit(update(PAGE, replaced))
