"""The problems of the store, which administrators see at the top of every page."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any, NamedTuple
from urllib.parse import quote, unquote

from bleepstore.client import Client, ClientError

from bleepstore_console.client_calls import suppress_error

MAX_OPEN = 3
"""Maximum number of problems that are shown at once. More are folded into one line."""
MAX_SHOWN = 50
MAY_SEE_PROBLEMS = "may see problems"
"""The note of a session whether the server answers GetStatus for this person."""


class Banner(NamedTuple):
    """What the template shows."""

    problems: Sequence[Mapping[str, Any]] = ()
    """The first of them, critical ones before warnings."""
    total: int = 0
    critical: int = 0
    fault: str = ""
    """Why the server cannot list them."""
    is_trial: bool = False

    def is_open(self, path: str) -> bool:
        """Whether the list is unfolded on a page. Warnings take only one line, except on the overview."""
        if self.critical and path == "/overview":
            return True
        return self.total <= MAX_OPEN and (self.critical > 0 or path == "/overview")


async def banner(client: Client, notes: dict[str, object]) -> Banner:
    """The result of the last checks. The session's ``notes`` keep a refused call from being repeated."""
    if not notes.get(MAY_SEE_PROBLEMS, True):
        return Banner()
    try:
        status = await client.admin("GET", "status", cached="true")
    except ClientError as error:
        if error.status not in (403, 404):  # 404: without the plugin admin
            return Banner(fault=error.message)
        notes[MAY_SEE_PROBLEMS] = False
        return Banner()
    problems = status["problems"]
    shown = sorted(problems, key=lambda problem: problem["severity"] != "critical")[:MAX_SHOWN]
    return Banner(
        problems=[_for_template(problem) for problem in shown],
        total=len(problems),
        is_trial=status.get("trial", False),
        critical=sum(problem["severity"] == "critical" for problem in problems),
    )


async def acknowledge(client: Client, quoted_id: str) -> None:
    """Remove a loss from the list. Raises ClientError."""
    name = quoted_id
    with suppress(UnicodeError):
        name = unquote(quoted_id, errors="surrogatepass")
    with suppress_error("NoSuchProblem"):  # another administrator was faster
        await client.admin("POST", "status", "acknowledgements", content={"name": name})


def _for_template(problem: Mapping[str, Any]) -> Mapping[str, Any]:
    # The id is quoted: it can contain the key of an object, and browsers change line ends in forms.
    quoted_id = quote(problem["id"], errors="surrogatepass")
    return {**problem, "id": quoted_id, "since": datetime.fromisoformat(problem["since"])}
