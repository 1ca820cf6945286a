"""A query reaches nothing but its object: the parser refuses each way out, and so does DuckDB itself."""

import duckdb
import pytest
from bleepstore_select.locked_database import locked_database, query_error
from bleepstore_select.query_error import QueryError
from bleepstore_select.sql.statement_parser import parse

from plugins.select.tests.select_queries_in_process import HEADER, LIMITS, records

WAYS_OUT = {
    "read_csv": "SELECT * FROM read_csv('{folder}/other.csv')",
    "read_text": "SELECT (SELECT content FROM read_text('{folder}/other.csv')) FROM S3Object",
    "file as table": "SELECT * FROM '{folder}/other.csv'",
    "join": "SELECT * FROM S3Object, read_blob('{folder}/other.csv')",
    "glob": "SELECT * FROM glob('{folder}/*')",
    "copy": "COPY (SELECT 1) TO '{folder}/new.csv'",
    "export": "EXPORT DATABASE '{folder}/new'",
    "attach": "ATTACH '{folder}/new.db'",
    "install": "INSTALL '{folder}/other.duckdb_extension'",
    "load": "LOAD '{folder}/other.duckdb_extension'",
    "set": "SET enable_external_access = true",
    "reset": "RESET lock_configuration",
    "pragma": "PRAGMA memory_limit = '100GB'",
    "second statement": "SELECT * FROM S3Object; SET allowed_directories = ['{folder}']",
}
RECURSION = "WITH RECURSIVE t(s) AS (SELECT 'x' UNION SELECT s || s FROM t) SELECT count(*) FROM t"


@pytest.mark.parametrize(
    "sql", [*WAYS_OUT.values(), RECURSION, "SELECT current_setting('threads') FROM S3Object"]
)
def test_parser_refuses_way_out(sql):
    with pytest.raises(QueryError, match="at line 1, column"):
        parse(sql.format(folder="folder"))


@pytest.mark.parametrize("way", WAYS_OUT)
def test_locked_database_refuses_way_out(way, tmp_path):
    for name in ("object.csv", "other.csv"):
        (tmp_path / name).write_text("a\n1\n")
    with locked_database(str(tmp_path / "object.csv"), LIMITS) as database:
        database.execute(f"CREATE VIEW S3Object AS FROM read_csv('{tmp_path}/object.csv')")
        with pytest.raises(duckdb.Error, match=r"disabled (by|through) configuration|has been locked"):
            database.execute(WAYS_OUT[way].format(folder=tmp_path))
    assert {file.name for file in tmp_path.iterdir()} == {"object.csv", "other.csv"}


def test_locked_database_stops_recursion_at_the_memory_limit(tmp_path):
    limits = LIMITS._replace(memory=16 << 20)
    with locked_database(str(tmp_path / "object"), limits) as database, pytest.raises(duckdb.Error) as raised:
        database.execute(RECURSION).fetchall()
    assert query_error(raised.value, "CSV", limits).code == "OverMaxMemory"


def test_quotes_in_literals_names_and_headers_stay_text():
    text = "'); SELECT 1; --\\"
    literal = text.replace("'", "''")
    query = f"""SELECT "{text}", '{literal}' AS "'" FROM S3Object"""
    assert records(f"{text}\n1\n".encode(), query, HEADER) == [{text: "1", "'": text}]
