"""PyIceberg with an SQL catalog and PyArrow. Each table has keys that are narrowed to its folder.

``policies.json`` in the home folder has the session policy of each table, and one that only reads.
"""

import json
from pathlib import Path

import pyarrow as pa
from exercise import ACCESS_KEY, BUCKET, REGION, ROLE, SECRET_KEY, URL, doing, finish, refused, same
from minio.credentials import AssumeRoleProvider
from pyiceberg.catalog.sql import SqlCatalog

POLICIES = json.loads((Path.home() / "policies.json").read_text())
ROWS = pa.table({"n": range(1000), "part": [n % 4 for n in range(1000)]})
# Without a region, PyIceberg asks AWS for the region of the bucket.
SETTINGS = {
    "uri": "sqlite:///catalog.db",
    "warehouse": f"s3://{BUCKET}",
    "s3.endpoint": URL,
    "s3.region": REGION,
}
DENIED = "ACCESS_DENIED"


def catalog_with(policy):
    keys = AssumeRoleProvider(
        sts_endpoint=URL, access_key=ACCESS_KEY, secret_key=SECRET_KEY, role_arn=ROLE, policy=policy
    ).retrieve()
    credentials = {
        "s3.access-key-id": keys.access_key,
        "s3.secret-access-key": keys.secret_key,
        "s3.session-token": keys.session_token,
    }
    return SqlCatalog("lake", **SETTINGS, **credentials)


def count(catalog, name):
    return catalog.load_table(name).scan().to_arrow().num_rows


owner = SqlCatalog("lake", **SETTINGS)
owner.create_namespace("sales")
for name in ("polaris", "lakekeeper", "gravitino"):
    # The folder of this table begins with the name of the allowed folder.
    neighbour = owner.create_table(f"sales.{name}_old", ROWS.schema)
    catalog = catalog_with(POLICIES[name])
    with doing(f"write and read a table with keys of {name}"):
        table = catalog.create_table(f"sales.{name}", ROWS.schema)
        same(table.location(), f"s3://{BUCKET}/sales/{name}")
        table.append(ROWS)
        table.delete("part = 0")
        same(count(catalog, f"sales.{name}"), 750)
    with doing(f"keys of {name} are refused next to the table"):
        with refused(DENIED):
            catalog.load_table(neighbour.name())
        with refused(DENIED):
            catalog.create_table(f"sales.{name}_new", ROWS.schema)
        with refused(DENIED):
            table.io.delete(neighbour.metadata_location)
with doing("keys that only read"):
    reader = catalog_with(POLICIES["reader"])
    same(count(reader, "sales.polaris"), 750)
    with refused(DENIED):
        reader.load_table("sales.polaris").append(ROWS)
with doing("purge a table"):
    catalog_with(POLICIES["lakekeeper"]).purge_table("sales.lakekeeper")
finish()
