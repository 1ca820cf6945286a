"""PyIceberg, with temporary credentials as table catalogs hand them out."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.protocol.clients.session_policies import gravitino, lakekeeper, polaris


def test_pyiceberg_reaches_only_the_table_of_its_session(
    run_script: Callable[..., None], environment: dict[str, str], s3: Any, bucket: str
) -> None:
    """Wire traps 195 and 196."""
    catalogs = {"polaris": polaris, "lakekeeper": lakekeeper, "gravitino": gravitino}
    policies = {name: policy(bucket, f"sales/{name}") for name, policy in catalogs.items()}
    policies["reader"] = polaris(bucket, "sales/polaris", writable=False)
    Path(environment["HOME"], "policies.json").write_text(json.dumps(policies))
    operations = [
        *(f"write and read a table with keys of {name}" for name in catalogs),
        *(f"keys of {name} are refused next to the table" for name in catalogs),
        *("keys that only read", "purge a table"),
    ]
    run_script("arrow", "pyiceberg_client", operations, "PyIceberg")
    keys = [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]]
    # After it has deleted a file, PyArrow creates its folder as an empty object.
    tables = {key.split("/")[1] for key in keys if not key.endswith("/")}
    assert tables == {"gravitino", "gravitino_old", "lakekeeper_old", "polaris", "polaris_old"}
