"""Checks the argument ``config`` of moto's ``mock_aws``, which ``mock_s3`` accepts.

No option has an effect. They are about other services, or keys and sessions, which the mock does not change.
Authority: https://docs.getmoto.org/en/latest/docs/configuration/index.html
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def check_config(config: object) -> None:
    """Raises TypeError for a wrong form, and ValueError if requests to S3 are not to reach the mock."""
    core = _section(_section(config, "config").get("core"), "config: core")
    passthrough = _section(core.get("passthrough"), "config: core.passthrough")
    allowed = core.get("service_whitelist")
    for option, excludes_s3 in {
        "passthrough.services": "s3" in (passthrough.get("services") or ()),
        "passthrough.urls": any("s3" in str(url) for url in passthrough.get("urls") or ()),
        "service_whitelist": allowed is not None and "s3" not in allowed,
    }.items():
        if excludes_s3:
            raise ValueError(
                f"config: core.{option} excludes requests to S3, but mock_s3 gets all of them: remove the "
                "option, and send such requests between stop(remove_data=False) and start(reset=False)"
            )


def _section(value: object, name: str) -> Mapping[str, Any]:
    if value is not None and not isinstance(value, Mapping):
        raise TypeError(f"{name} must be a dictionary, not {value!r}")
    return value or {}
