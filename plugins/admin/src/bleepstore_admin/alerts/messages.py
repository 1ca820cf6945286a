"""One request that both ntfy and Slack-style webhooks show as a readable message.

Slack and Mattermost show the member ``text`` of a JSON body
(https://developers.mattermost.com/integrate/webhooks/incoming/), in which ``&``, ``<`` and ``>`` must be
escaped (https://docs.slack.dev/messaging/formatting-message-text/). ntfy 2.10 and later fill templates in
headers from that body (https://docs.ntfy.sh/publish/, "Message templating"). Discord takes the
same body at the address of a webhook with ``/slack``, and at most 2,000 characters of text
(https://discord.com/developers/docs/resources/webhook).
"""

from __future__ import annotations

import html
import json
from collections.abc import Callable, Sequence
from typing import NamedTuple

from bleepstore.monitoring.client_text import inert, inert_markdown, inert_remedy
from bleepstore.terminal import counted, printable

from bleepstore_admin.alerts.changes import Change

MIN_BYTES = 200
"""The lowest limit for the member ``text``, with its title and its escapes."""
MAX_BYTES = 1900
"""The highest limit for that member."""
MAX_ID = 300
"""Maximum bytes of the id of one change."""
MAX_NODES = 200
"""Maximum bytes of its list of nodes."""
MAX_TEXT = 1000
"""Maximum bytes of the text of its problem."""
MAX_CHANGES = 10
"""Maximum changes in a message. The body must stay below the 32 KiB that ntfy reads for a template."""


class Message(NamedTuple):
    title: str
    text: str
    changes: Sequence[Change] = ()
    markdown: str = ""
    """The text for chats, if it differs."""

    @property
    def chat_text(self) -> str:
        return html.escape(f"{self.title}\n{self.markdown or self.text}", quote=False)

    @property
    def size(self) -> int:
        """The size in bytes, which is at least the number of characters that any receiver counts."""
        return len(self.chat_text.encode())

    @property
    def headers(self) -> dict[str, str]:
        is_critical = any(one.problem and one.entry.severity == "critical" for one in self.changes)
        return {
            "content-type": "application/json",
            "x-template": "yes",
            "x-title": "{{.title}}",
            "x-message": "{{.message}}",
            "x-priority": "high" if is_critical else "default",
        }

    @property
    def body(self) -> bytes:
        changes = [
            {"id": _cut(one.id, MAX_ID), "event": one.event, "severity": one.entry.severity}
            for one in self.changes
        ]
        document = {"text": self.chat_text, "title": self.title, "message": self.text, "changes": changes}
        return json.dumps(document, ensure_ascii=False).encode()


class Limits(NamedTuple):
    """How much one message may hold."""

    changes: int = MAX_CHANGES
    size: int = MAX_BYTES

    def below(self, refused: Message) -> Limits | None:
        """Limits for half of a message: first fewer changes, then less text. ``None`` for the shortest."""
        if len(refused.changes) > 1:
            return Limits(len(refused.changes) // 2, self.size)
        size = min(self.size, refused.size)
        return Limits(1, max(size // 2, MIN_BYTES)) if size > MIN_BYTES else None


FULL_SIZE = Limits()


def first_message(store: str, changes: Sequence[Change], limits: Limits = FULL_SIZE) -> Message:
    """A message with as many of the first changes as fit. The first one is shortened if necessary."""
    max_bytes = limits.size
    message = _message(store, changes[:1], max_bytes)
    while message.size > limits.size and max_bytes > 30:
        max_bytes = max_bytes * 9 // 10
        message = _message(store, changes[:1], max_bytes)
    for count in range(2, min(len(changes), limits.changes) + 1):
        longer = _message(store, changes[:count], limits.size)
        if longer.size > limits.size:
            break
        message = longer
    return message


def test_message(store: str) -> Message:
    return Message(
        f"BleepStore {store}: test", "This is a test. Alerts about new and resolved problems are sent here."
    )


def _message(store: str, changes: Sequence[Change], max_bytes: int) -> Message:
    ends = sum(change.event == "ended" for change in changes)
    counts = [counted(len(changes) - ends, "problem")] if len(changes) > ends else []
    counts += [f"{counted(ends, 'problem')} ended"] if ends else []
    text, markdown = (
        "\n\n".join(_paragraph(change, max_bytes, escape) for change in changes)
        for escape in (inert, inert_markdown)
    )
    return Message(f"BleepStore {store}: {', '.join(counts)}", text, changes, markdown)


def _paragraph(change: Change, max_bytes: int, escape: Callable[[str], str]) -> str:
    """The text about one change.

    The remedy gets ``max_bytes``. The other parts get fewer, so they are shortened first.
    """
    nodes = [node for node in change.entry.nodes if node]
    place = f" on {'node' if len(nodes) == 1 else 'nodes'} {', '.join(nodes)}" if nodes else ""
    name = escape(_cut(change.id, min(MAX_ID, max_bytes // 2))) + _cut(place, min(MAX_NODES, max_bytes // 3))
    if (problem := change.problem) is None:
        return f"ended: {name}"
    text = escape(_cut(problem.text, min(MAX_TEXT, max_bytes * 2 // 3)))
    return f"{problem.severity}: {name}\n{text}\nWhat to do: {inert_remedy(_cut(problem.remedy, max_bytes))}"


def _cut(text: str, size: int) -> str:
    """Make a text printable, and shorten it to ``size`` bytes. Keys of objects can contain any character."""
    data = printable(text).encode(errors="replace")
    return data.decode() if len(data) <= size else data[: size - 3].decode(errors="ignore") + "..."
