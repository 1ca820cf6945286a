"""``mc admin info`` and the usage in ``mc stat``. Each node is a server, and each disk a drive."""

from __future__ import annotations

from bleepstore.admin_calls import Json, iso
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.signed_apis import Iam, admin_call

from bleepstore_minio_compat.admin.admin_call import AdminCall, Request
from bleepstore_minio_compat.admin.minio_errors import ignored

UNKNOWN_USAGE = "The usage of a served cloud bucket is unknown. `mc du` counts its objects."


async def server_info(request: Request, iam: Iam) -> Json:
    x = request.x
    server, status = await admin_call(x, "/server"), await admin_call(x, "/status")
    buckets = []
    with ignored("AccessDenied"):
        buckets = await _buckets(x)
    network = {node["name"] or x.host: "online" if node["answers"] else "offline" for node in status["nodes"]}
    servers = [_server(node, node["name"] or x.host, server, network) for node in status["nodes"]]
    states = [drive["state"] for one in servers for drive in one["drives"]]
    return {
        "mode": "online",
        "deploymentID": server["metadata"]["store"],
        **_totals(status, buckets),
        "backend": {
            "backendType": "Erasure",
            "onlineDisks": states.count("ok"),
            "offlineDisks": states.count("offline"),
            "totalSets": [1],
            "totalDrivesPerSet": [len(states)],
        },
        "servers": servers,
    }


def _totals(status: Json, buckets: list[Json]) -> Json:
    if "cloud" in status:
        # With a number of buckets, mc would print the unknown usage as 0 bytes in 0 objects.
        return {name: {"error": UNKNOWN_USAGE} for name in ("buckets", "objects", "usage")}
    return {
        "buckets": {"count": len(buckets)},
        "objects": {"count": status["objects"] or 0},
        "usage": {"size": status["bytes"] or 0},
    }


def _server(node: Json, name: str, server: Json, network: Json) -> Json:
    """Describe a node. Version and uptime are known only for the node that answers."""
    own = {"version": f"BleepStore {server['version']}", "uptime": server["uptime_seconds"]}
    return {
        "state": network[name],
        "endpoint": name,
        "network": network,
        "drives": _drives(node, name),
        "poolNumber": 1,
        "poolNumbers": [1],
        **(own if node["name"] == server["node"] else {}),
    }


def _drives(node: Json, name: str) -> list[Json]:
    """Describe the disks of a node. A drained disk has no objects and gets none, so it is left out."""
    if "disks" not in node:
        return [
            _drive(name, node["disk_bytes"] or 0, node["disk_free_bytes"] or 0, is_online=node["answers"])
        ]
    return [
        _drive(name + disk["path"], disk["size"], disk["free"], is_online=not disk["missing"])
        | {"path": disk["path"]}
        for disk in node["disks"]
        if disk["state"] != "drained"
    ]


def _drive(endpoint: str, size: int, free: int, *, is_online: bool) -> Json:
    return {
        "endpoint": endpoint,
        "state": "ok" if is_online else "offline",
        "totalspace": size,
        "usedspace": max(size - free, 0),
        "availspace": free,
    }


async def data_usage(request: Request, iam: Iam) -> Json:
    """The usage that ``mc stat`` shows for a bucket."""
    buckets = await _buckets(request.x)
    if any(bucket["objects"] is None for bucket in buckets):
        raise S3Error("NotImplemented", UNKNOWN_USAGE)
    return {
        "lastUpdate": iso(request.x.now),
        "bucketsCount": len(buckets),
        "objectsCount": sum(bucket["objects"] for bucket in buckets),
        "objectsTotalSize": sum(bucket["bytes"] for bucket in buckets),
        "bucketsUsageInfo": {
            bucket["name"]: {"size": bucket["bytes"], "objectsCount": bucket["objects"]} for bucket in buckets
        },
    }


async def _buckets(x: Exchange) -> list[Json]:
    """The buckets of all accounts. Raises S3Error AccessDenied."""
    buckets: list[Json] = []
    after = ""
    while after is not None:
        page = await admin_call(x, "/buckets", after=after)
        buckets += page["buckets"]
        after = page["after"]
    return buckets


CALLS = (
    AdminCall("ServerInfo", "GET", "info", server_info),
    AdminCall("DataUsageInfo", "GET", "datausageinfo", data_usage),
)
