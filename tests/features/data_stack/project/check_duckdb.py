"""DuckDB, whose databases need a secret."""

import duckdb
import pandas
import pytest
from bleepstore.testing import mock_aws, mock_s3

COPY = "COPY (SELECT 42 AS total) TO 's3://lake/orders.parquet'"


@pytest.fixture
def server():
    with mock_aws() as server:
        server.create_bucket("lake")
        yield server


def has_orders(server):
    return bool(server.requests(["PutObject", "CompleteMultipartUpload"], key="orders.parquet", status=200))


def secret_for(server, extra=""):
    host = server.endpoint.removeprefix("http://")
    options = f"KEY_ID 'a', SECRET 'b', ENDPOINT '{host}', URL_STYLE 'path', USE_SSL false"
    return f'CREATE SECRET "01_own" (TYPE s3, {options}{extra})'


def test_earlier_connection_is_redirected_and_restored(production):
    connection = duckdb.connect()
    connection.execute(secret_for(production))
    with mock_aws() as server:
        server.create_bucket("lake")
        connection.execute(COPY)
        assert has_orders(server)
    assert production.requests() == []

    connection.execute(COPY)
    assert has_orders(production)


@pytest.mark.parametrize("scope", ["", ", SCOPE 's3://lake'", ", SCOPE 's3://lake/orders.parquet'"])
@pytest.mark.parametrize("is_one_call", [False, True])
def test_secret_of_the_application_is_overridden(server, production, scope, is_one_call):
    connection = duckdb.connect()
    statements = [secret_for(production, scope), COPY]
    for statement in ["; ".join(statements)] if is_one_call else statements:
        connection.execute(statement)
    assert has_orders(server)


def test_settings_of_the_application_are_overridden(server):
    connection = duckdb.connect()
    connection.execute("SET s3_endpoint = '192.0.2.1'; SET s3_url_style = 'vhost'; SET s3_use_ssl = true")
    connection.execute(COPY)
    assert has_orders(server)


@pytest.mark.parametrize("is_one_call", [False, True])
def test_extension_that_is_installed_later_is_redirected(server, httpfs, tmp_path, is_one_call):
    connection = duckdb.connect(config={"extension_directory": str(tmp_path)})
    connection.execute("SELECT 1")
    statements = [f"INSTALL '{httpfs}'", "LOAD httpfs", COPY]
    for statement in ["; ".join(statements)] if is_one_call else statements:
        connection.execute(statement)
    assert has_orders(server)


def test_extension_that_is_installed_automatically_is_redirected(server, httpfs, tmp_path):
    [(platform, version)] = duckdb.sql("SELECT platform, version() FROM pragma_platform()").fetchall()
    repository = tmp_path / "repository"
    (repository / version / platform).mkdir(parents=True)
    (repository / version / platform / httpfs.name).symlink_to(httpfs)
    config = {
        "extension_directory": str(tmp_path / "new"),
        "autoinstall_extension_repository": str(repository),
    }
    connection = duckdb.connect(config=config)
    connection.sql("SELECT 42").write_parquet("s3://lake/orders.parquet")
    assert has_orders(server)


def test_query_without_s3_downloads_no_extension(server, tmp_path):
    connection = duckdb.connect(config={"extension_directory": str(tmp_path)})
    assert connection.sql("SELECT 42").fetchall() == [(42,)]


def test_query_finds_the_variables_of_its_caller(server):
    orders = pandas.DataFrame({"total": [20, 22]})  # noqa: F841 - the queries read it
    assert duckdb.sql("SELECT sum(total) FROM orders").fetchall() == [(42,)]
    assert duckdb.connect().execute("SELECT sum(total) FROM orders").fetchall() == [(42,)]


def test_secret_manager_can_still_be_configured(server, tmp_path):
    connection = duckdb.connect()
    connection.execute(f"SET secret_directory = '{tmp_path}'")
    connection.execute(COPY)
    assert has_orders(server)


def test_transaction_uses_the_mock_before_and_after_a_rollback(server):
    connection = duckdb.connect()
    connection.execute("BEGIN; CREATE TABLE orders (total INTEGER)")
    connection.execute(COPY)
    connection.rollback()
    assert connection.execute("SELECT * FROM read_parquet(?)", ["s3://lake/orders.parquet"]).fetchall() == [
        (42,)
    ]


def test_stored_view_reads_from_the_mock(server, tmp_path):
    with duckdb.connect(tmp_path / "shop.db") as connection:
        connection.execute(f"{COPY}; CREATE VIEW orders AS FROM 's3://lake/orders.parquet'")
    with duckdb.connect(tmp_path / "shop.db", read_only=True) as connection:
        assert connection.table("orders").fetchall() == [(42,)]


def test_default_connection_reads_no_data_of_an_earlier_test():
    for total in (1, 2):
        with mock_aws() as server:
            server.create_bucket("lake")
            duckdb.sql(f"COPY (SELECT {total}) TO 's3://lake/orders.parquet'")
            assert duckdb.read_parquet("s3://lake/orders.parquet").fetchall() == [(total,)]
    assert duckdb.sql("SELECT name FROM duckdb_secrets()").fetchall() == []


def test_connection_follows_a_second_server(server, production):
    connection = duckdb.connect()
    connection.execute("SELECT 1")
    with production.redirect():
        connection.execute(COPY)
    assert has_orders(production)
    assert not has_orders(server)


def test_mock_s3_leaves_the_secret_of_the_test_alone(production):
    with mock_s3():
        duckdb.connect().execute(f"{secret_for(production)}; {COPY}")
    assert has_orders(production)


def test_keys_of_the_shell_return_to_the_settings():
    with mock_aws():
        connection = duckdb.connect()
        connection.execute("SELECT 1").fetchall()
    assert connection.sql("SELECT current_setting('s3_access_key_id')").fetchall() == [("AKIAREAL",)]


def test_relation_from_before_the_mock_is_redirected(production):
    connection = duckdb.connect()
    connection.execute(secret_for(production))
    relation = connection.sql("SELECT 42")
    with mock_aws() as server:
        server.create_bucket("lake")
        relation.write_parquet("s3://lake/orders.parquet")
        assert has_orders(server)
    assert production.requests() == []
    assert connection.sql("SELECT view_name FROM duckdb_views() WHERE NOT internal").fetchall() == []


def test_transaction_from_before_the_mock_is_refused(production):
    connection = duckdb.connect()
    connection.execute(secret_for(production))
    connection.execute("BEGIN; FROM duckdb_secrets()").fetchall()
    with mock_aws(), pytest.raises(RuntimeError, match="refused a DuckDB query"):
        connection.execute(COPY)
    assert production.requests() == []


def test_deleted_connection_releases_its_file(server, tmp_path):
    connection = duckdb.connect(tmp_path / "shop.db")
    connection.execute("CREATE TABLE orders AS SELECT 42")
    del connection
    assert duckdb.connect(tmp_path / "shop.db", read_only=True).table("orders").fetchall() == [(42,)]


def test_relation_stays_redirected_across_blocks_and_tests(production):
    connection = duckdb.connect()
    connection.execute(secret_for(production))
    with mock_aws() as server:
        server.create_bucket("lake")
        connection.execute(COPY)
        relation = connection.sql("FROM 's3://lake/orders.parquet'")
        with server.permissions():
            assert relation.fetchall() == [(42,)]
    with mock_aws() as server:
        server.create_bucket("lake")
        duckdb.sql(COPY)
        assert relation.fetchall() == [(42,)]
    assert production.requests() == []
