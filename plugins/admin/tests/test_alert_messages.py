"""Which changes of problems are sent, by which node, and in which form."""

import json
from dataclasses import replace

import pytest
from bleepstore.problems import NodeStatus, Problem
from bleepstore.secret import SecretUrl
from bleepstore_admin.alerts.alert_settings import AlertSettings
from bleepstore_admin.alerts.changes import ChangeFinder, Entry
from bleepstore_admin.alerts.messages import first_message
from bleepstore_admin.alerts.sender import _is_sender

WARNING = Problem(kind="disk", severity="warning", text="Full.", remedy="Delete.")
CRITICAL = replace(WARNING, severity="critical")


def nodes(**problems):
    """``None``: the node does not answer."""
    return [
        NodeStatus(node=name, answers=own is not None, problems=own or ()) for name, own in problems.items()
    ]


@pytest.mark.parametrize(
    ("before", "now", "events"),
    [
        (None, nodes(a=[WARNING], b=[WARNING]), ["began"]),
        (("warning", ("a",)), nodes(a=[replace(WARNING, text="Fuller.")]), []),
        (("warning", ("a",)), nodes(a=[CRITICAL]), ["worsened"]),
        (("warning", ("a",)), nodes(a=[WARNING], b=[WARNING]), ["worsened"]),
        (("warning", ("a",)), nodes(a=[], b=[WARNING]), ["adjusted"]),
        (("critical", ("a",)), nodes(a=[WARNING]), ["adjusted"]),
        (("warning", ("a",)), nodes(a=None, b=[]), []),
        (("warning", ("a",)), nodes(b=[]), ["ended"]),
    ],
)
def test_change_depends_on_what_was_announced(before, now, events):
    announced = {"disk": Entry(*before)} if before else {}
    assert [change.event for change in ChangeFinder(0).due(now, announced, 0)] == events


def test_only_critical_problems_are_sent_before_the_delay():
    finder = ChangeFinder(60)
    announced = {"disk": Entry("critical", ("a",))}
    rounds = [([WARNING], 0), ([], 30), ([WARNING], 40), ([WARNING], 99), ([WARNING], 100)]
    assert [len(finder.due(nodes(a=own), {}, now)) for own, now in rounds] == [0, 0, 0, 0, 1]
    assert ChangeFinder(60).due(nodes(a=[CRITICAL]), {}, 0)
    assert [len(finder.due(nodes(a=[]), announced, now)) for now in (200, 260)] == [0, 1]


def test_sender_is_the_first_node_that_has_the_setting():
    old, second, third = NodeStatus(node="a"), *(NodeStatus(node=name, alerts=("url",)) for name in "bc")
    views = [(old, second, third), (second, old, third), (third, old, second), (third, old)]
    assert [_is_sender(view, "url") for view in views] == [False, True, False, True]


@pytest.mark.parametrize("text", ["short", "<&\N{SNOWMAN}\n\udc80" * 300, "&" * 2000, "@`" * 999], ids=len)
def test_many_problems_are_split_into_messages_that_ntfy_and_discord_accept(text):
    problems = [replace(CRITICAL, subject=f"{number}{text}", text=text, remedy=text) for number in range(12)]
    changes = ChangeFinder(0).due(nodes(**{"n" * 300: problems}), {}, 0)
    while changes:
        message = first_message("&" * 100, changes)
        document = json.loads(message.body)
        assert len(document["message"].encode()) < 4096
        assert len(message.body) < 32 * 1024
        assert len(document["text"].encode("utf-16-le")) // 2 < 2000
        assert "<" not in document["text"]
        changes = changes[len(message.changes) :]


@pytest.mark.parametrize("url", ["ntfy.sh/hush", "http://a/hush now", "http://a:x/hush", "http://a..b/hush"])
def test_invalid_url_is_refused_and_not_shown(url):
    with pytest.raises(ValueError, match=r"^heartbeat_url: expected an address") as error:
        AlertSettings(heartbeat_url=SecretUrl(url))
    assert "hush" not in str(error.value)
