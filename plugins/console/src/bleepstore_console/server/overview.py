"""The first page of an administrator: problems, usage, free space, and charts of the last hour or day.

A part is missing if the visitor may not make its call.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from bleepstore.client import ClientError
from bleepstore.terminal import counted
from starlette.responses import Response

from bleepstore_console.buckets import bucket_for_first_upload, may_create, usage
from bleepstore_console.client_calls import SIGNED_OUT
from bleepstore_console.sections import deleted_objects
from bleepstore_console.server.charts import History
from bleepstore_console.server.protection import lacks_protection, last_status, protection_of
from bleepstore_console.server.risks import all_risks
from bleepstore_console.server.server_page import IN_SERVICE, disks, faults, node_states, replication_warnings
from bleepstore_console.server.verdict import Verdict
from bleepstore_console.visitor import Visitor, screen

MAX_BUCKETS = 6
SPANS = {
    "hour": ("Last hour", ("1 hour ago", "30 minutes ago", "now")),
    "day": ("Last day", ("1 day ago", "12 hours ago", "now")),
}
"""The name of each tab, and the labels of the horizontal axis."""


class BucketSize(NamedTuple):
    name: str
    objects: int
    size: int
    """Bytes, with the parts of unfinished uploads."""


async def show(visitor: Visitor) -> Response:
    node = await visitor.client.admin("GET", "server")
    span = "day" if visitor.query.get("span") == "day" else "hour"
    history, history_fault = await _history(visitor, span)
    used = await usage(visitor)
    buckets = _by_size(used)
    status = await last_status(visitor.client, node)
    risks = await all_risks(visitor, status, node)
    lagging_rules = await replication_warnings(visitor, status)
    has_open_risk = any(not risk.is_reminder for risk in risks)
    nodes_in_service = list(node_states(node, status).values()).count(IN_SERVICE)
    has_outage = faults(node) or nodes_in_service < len(node["nodes"])
    needs_attention = bool(has_open_risk or lagging_rules or has_outage or status.get("trial"))
    return await visitor.page(
        "server/overview.html",
        node=node,
        faults=faults(node),
        lagging_rules=lagging_rules,
        risks=risks,
        verdict=_verdict(status, needs_attention=needs_attention),
        nodes_in_service=nodes_in_service,
        disks=disks(node["storage"]["measures"], node["metadata"]["measures"]),
        protection=protection_of(status, node),
        is_empty=bool(status) and status["protection"]["empty"],
        not_served=status.get("not_served"),
        has_no_buckets=not used and await _may_list_usage(visitor),
        has_unknown_usage=len(buckets) < len(used),
        bucket_sizes=buckets,
        largest=[bucket for bucket in buckets[:MAX_BUCKETS] if bucket.size],
        may_create=await may_create(visitor),
        empty_bucket=await bucket_for_first_upload(visitor, used),
        default_days=deleted_objects.DEFAULT_DAYS,
        spans=SPANS,
        span=span,
        history=history,
        history_fault=history_fault,
    )


def _verdict(status: Mapping[str, Any], *, needs_attention: bool) -> Verdict:
    """The headline. As in ``bleepstore status``, a store is green only if it is protected or empty."""
    if not status:
        return Verdict("Unknown")
    if problems := status["problems"]:
        is_critical = any(problem["severity"] == "critical" for problem in problems)
        return Verdict(f"Not safe: {counted(len(problems), 'problem')}", "bad" if is_critical else "warning")
    if lacks_protection(status):
        return Verdict("Not protected", "warning")
    if needs_attention:
        return Verdict("Needs attention", "warning")
    return Verdict("No known problems", "good")


def _by_size(used: Mapping[str, Mapping[str, Any]]) -> Sequence[BucketSize]:
    """The buckets whose usage is known. That of a served cloud bucket is not."""
    sizes = (
        BucketSize(name, one["objects"], one["bytes"] + one["part_bytes"])
        for name, one in used.items()
        if one["objects"] is not None
    )
    return sorted(sizes, key=lambda bucket: -bucket.size)


async def _may_list_usage(visitor: Visitor) -> bool:
    """Distinguishes a store without buckets from a refused call."""
    try:
        await visitor.client.admin("GET", "buckets", limit=1)
    except ClientError:
        return False
    return True


async def _history(visitor: Visitor, span: str) -> tuple[History | None, str]:
    """The history, or the reason why the server has none."""
    try:
        return History(await visitor.client.admin("GET", "history", span=span)), ""
    except ClientError as error:
        if error.code in SIGNED_OUT:
            raise
        return None, "" if error.status == 403 else error.message


routes = [screen("/overview", show)]
