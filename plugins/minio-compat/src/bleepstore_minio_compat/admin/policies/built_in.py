"""MinIO's built-in policies, as ``mc admin policy info`` shows them there.

Each becomes a managed policy of the account when it is first attached or replaced.
"""

from __future__ import annotations

import json
from typing import Any

from bleepstore_minio_compat.dialect.translation import VERSION

_EVERYWHERE = {"Resource": ["arn:aws:s3:::*"]}
_DIAGNOSTICS = "BandwidthMonitor ConsoleLog OBDInfo Profiling Prometheus ServerInfo ServerTrace TopLocksInfo"


def _allowing(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": VERSION, "Statement": [{"Effect": "Allow", **item} for item in statements]})


BUILT_IN = {
    "consoleAdmin": _allowing(
        {"Action": ["admin:*"]}, {"Action": ["kms:*"]}, {"Action": ["s3:*"], **_EVERYWHERE}
    ),
    "diagnostics": _allowing({"Action": [f"admin:{name}" for name in _DIAGNOSTICS.split()], **_EVERYWHERE}),
    "readonly": _allowing({"Action": ["s3:GetBucketLocation", "s3:GetObject"], **_EVERYWHERE}),
    "readwrite": _allowing({"Action": ["s3:*"], **_EVERYWHERE}),
    "writeonly": _allowing({"Action": ["s3:PutObject"], **_EVERYWHERE}),
}
"""Documents in MinIO's dialect by name."""
