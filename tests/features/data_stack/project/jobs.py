"""Application code. Each job writes to an empty bucket and reads the data again, with default settings."""

import asyncio
import os
import subprocess
import tempfile

ROWS = {"city": ["Porto", "Graz"], "total": [20, 22]}


def with_pandas(bucket):
    import pandas

    frame = pandas.DataFrame(ROWS)
    frame.to_csv(f"s3://{bucket}/orders.csv", index=False)
    frame.to_parquet(f"s3://{bucket}/orders.parquet")
    assert pandas.read_csv(f"s3://{bucket}/orders.csv").to_dict("list") == ROWS
    assert pandas.read_parquet(f"s3://{bucket}/orders.parquet").to_dict("list") == ROWS


def with_s3fs(bucket):
    import s3fs

    files = s3fs.S3FileSystem()
    assert files.ls(bucket) == []
    files.pipe(f"{bucket}/may.csv", b"a,b")
    files.copy(f"{bucket}/may.csv", f"{bucket}/june.csv")
    files.rm(f"{bucket}/may.csv")
    assert files.ls(bucket) == [f"{bucket}/june.csv"]


def with_polars(bucket):
    import polars

    frame = polars.DataFrame(ROWS)
    frame.write_parquet(f"s3://{bucket}/orders/1.parquet")
    frame.lazy().sink_parquet(f"s3://{bucket}/orders/2.parquet")
    assert polars.scan_parquet(f"s3://{bucket}/orders/*.parquet").collect().height == 4
    assert polars.read_parquet(f"s3://{bucket}/orders/1.parquet").equals(frame)


def with_polars_and_csv(bucket):
    import polars

    frame = polars.DataFrame(ROWS)
    frame.write_csv(f"s3://{bucket}/orders.csv")
    assert polars.read_csv(f"s3://{bucket}/orders.csv").equals(frame)
    if hasattr(polars, "PartitionBy"):
        frame.lazy().sink_parquet(polars.PartitionBy(f"s3://{bucket}/cities/", key="city"))
        assert polars.read_parquet(f"s3://{bucket}/cities/**/*.parquet").height == 2


def with_polars_and_delta(bucket):
    import polars

    frame = polars.DataFrame(ROWS)
    frame.write_delta(f"s3://{bucket}/orders")
    assert polars.read_delta(f"s3://{bucket}/orders").equals(frame)


def with_pyarrow(bucket):
    import pyarrow
    from pyarrow import dataset, fs, parquet

    table = pyarrow.table(ROWS)
    parquet.write_table(table, f"{bucket}/orders/1.parquet", filesystem=fs.S3FileSystem())
    parquet.write_table(table, f"s3://{bucket}/orders/2.parquet")
    assert dataset.dataset(f"s3://{bucket}/orders").count_rows() == 4
    files, path = fs.FileSystem.from_uri(f"s3://{bucket}/orders/1.parquet")
    assert parquet.read_table(path, filesystem=files).equals(table)
    files = fs.S3FileSystem(region=fs.resolve_s3_region(bucket))
    assert files.get_file_info(f"{bucket}/missing").type == fs.FileType.NotFound


def with_duckdb(bucket):
    import duckdb

    duckdb.connect().execute(f"COPY (SELECT 42 AS total) TO 's3://{bucket}/orders/1.parquet'")
    duckdb.sql("SELECT 8 AS total").write_parquet(f"s3://{bucket}/orders/2.parquet")
    assert duckdb.sql(f"SELECT sum(total) FROM 's3://{bucket}/orders/*.parquet'").fetchall() == [(50,)]


def with_deltalake(bucket):
    import pyarrow
    from deltalake import DeltaTable, write_deltalake

    url = f"s3://{bucket}/orders"
    assert not DeltaTable.is_deltatable(url)
    write_deltalake(url, pyarrow.table(ROWS))
    write_deltalake(url, pyarrow.table(ROWS), mode="append")
    table = DeltaTable(url)
    table.delete("city = 'Graz'")
    assert table.to_pyarrow_table()["total"].to_pylist() == [20, 20]


def with_obstore(bucket):
    import obstore
    from obstore.store import S3Store, from_url

    obstore.put(S3Store(bucket), "orders/may.csv", b"a,b")
    store = from_url(f"s3://{bucket}/orders")
    assert store.get("may.csv").bytes() == b"a,b"
    assert [item["path"] for item in store.list().collect()] == ["may.csv"]


def with_pyiceberg(bucket):
    import polars
    import pyarrow
    from pyiceberg.catalog.sql import SqlCatalog

    with tempfile.TemporaryDirectory() as folder:
        catalog = SqlCatalog("shop", uri=f"sqlite:///{folder}/catalog.db", warehouse=f"s3://{bucket}/tables")
        catalog.create_namespace("sales")
        rows = pyarrow.table(ROWS)
        catalog.create_table("sales.orders", rows.schema).append(rows)
        table = catalog.load_table("sales.orders")
        assert table.scan().to_arrow().to_pydict() == ROWS
        assert polars.scan_iceberg(table).collect().to_dict(as_series=False) == ROWS


def with_smart_open(bucket):
    import smart_open

    with smart_open.open(f"s3://{bucket}/may.csv", "w") as file:
        file.write("a,b")
    with smart_open.open(f"s3://{bucket}/may.csv") as file:
        assert file.read() == "a,b"


def with_aiobotocore(bucket):
    from aiobotocore.session import get_session

    async def run():
        async with get_session().create_client("s3") as client:
            await client.put_object(Bucket=bucket, Key="may.csv", Body=b"a,b")
            reply = await client.get_object(Bucket=bucket, Key="may.csv")
            assert await reply["Body"].read() == b"a,b"

    asyncio.run(run())


def _with_cli(program, bucket):
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    command = [program, "s3", "cp", "-", f"s3://{bucket}/may.csv"]
    subprocess.run(command, input=b"a,b", env=variables, check=True)


def with_cli_v1(bucket):
    _with_cli(os.environ["CLI_V1"], bucket)


def with_cli_v2(bucket):
    _with_cli(os.environ["CLI_V2"], bucket)


IN_PROCESS = [
    with_pandas,
    with_s3fs,
    with_polars,
    with_polars_and_csv,
    with_polars_and_delta,
    with_pyarrow,
    with_deltalake,
    with_obstore,
    with_pyiceberg,
    with_smart_open,
    with_aiobotocore,
]
"""The jobs that ``mock_s3`` redirects, even if the shell has no keys."""
ALL = [*IN_PROCESS, with_duckdb, with_cli_v1, with_cli_v2]
