"""``bleepstore sql`` against a real server."""

import gzip
import json

import boto3
import pytest

from tests.support.accounts import FIRST
from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.shell import environment

OBJECTS = {
    "cities.csv.gz": gzip.compress("city;people\n#Köln;1000\nPorto\x1b;230\n".encode()),
    "cities.json": b'[{"city": "Porto", "tags": ["a"]}, {"city": "Faro"}]',
    "report.csv": "Отчёт\r\n\r\nгород;люди\r\nОмск;9\r\nТула;100\r\nУфа;52\r\n".encode("cp1251"),
    "typed.csv": b"name, city\nAda, Paris\n",
    "prices.csv": b"name;price\ntea;2,5\n",
    "late.csv": b"name\n" + b"Ada\n" * 20_000 + "Zoë\n".encode("cp1252"),
    "numbers": b"".join(b"%d\tx\n" % number for number in range(1500)),
}


def started(directory, **settings):
    server = ServerProcess(directory, settings=settings)
    try:
        session = boto3.session.Session(FIRST.access_key, FIRST.secret_key, region_name=server.region)
        s3 = session.client("s3", endpoint_url=server.start().url)
        s3.create_bucket(Bucket="lake")
        for key, content in OBJECTS.items():
            s3.put_object(Bucket="lake", Key=key, Body=content)
        yield server
    finally:
        server.kill()


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    yield from started(tmp_path_factory.mktemp("sql"))


@pytest.fixture
def server_without_select(tmp_path):
    yield from started(tmp_path, plugins={"disabled": ["select"]})


def sql(server, key, *arguments):
    keys = {"BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key}
    env = {**environment(), **keys, "AWS_ENDPOINT_URL": server.url}
    return run_command("sql", f"s3://lake/{key}", *arguments, env=env)


def test_first_rows_are_an_escaped_table(server):
    assert sql(server, "cities.csv.gz").stdout == "city       people\n#Köln      1000\nPorto\\x1b  230\n"


@pytest.mark.full
def test_assumptions_and_text_order_are_reported_on_standard_error(server):
    result = sql(server, "report.csv", "SELECT MAX(s.люди) FROM S3Object s", "--csv")
    assumed, note = result.stderr.splitlines()
    assert result.stdout == "9\n"
    assert "windows-1251" in assumed
    assert "first 2 lines" in assumed
    assert "--encoding" in assumed
    assert "compared as text" in note
    assert "CAST(s.люди AS INT)" in note


@pytest.mark.full
def test_chosen_encoding_and_lines_are_used_without_a_notice(server):
    options = ("--encoding", "cp1251", "--skip-lines", "4", "--no-header", "--csv")
    result = sql(server, "report.csv", *options)
    assert result.stdout == "Тула,100\nУфа,52\n"
    assert result.stderr == ""


@pytest.mark.full
def test_items_of_json_array_are_rows(server):
    assert sql(server, "cities.json").stdout == 'city   tags\nPorto  ["a"]\nFaro\n'


@pytest.mark.full
def test_rows_without_values_are_reported(server):
    result = sql(server, "cities.json", "SELECT s.town FROM S3Object[*][*] s")
    assert result.stdout == ""
    assert "2 row(s) have none" in result.stderr


@pytest.mark.full
def test_programs_get_json_or_csv(server):
    query = "SELECT s.city FROM S3Object s WHERE CAST(s.people AS INT) < 500"
    assert json.loads(sql(server, "cities.csv.gz", query, "--json").stdout) == {"city": "Porto\x1b"}
    assert sql(server, "cities.csv.gz", query, "--csv").stdout == "Porto\x1b\n"


@pytest.mark.full
def test_options_name_the_format_of_a_long_result(server):
    options = ("--format", "csv", "--no-header", "--delimiter", "tab")
    lines = sql(server, "numbers", "SELECT _1 FROM S3Object", *options).stdout.split()
    assert lines == ["_1", *map(str, range(1000)), "_1", *map(str, range(1000, 1500))]


@pytest.mark.full
@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("cities.json", "SELECT * FROM S3Object WHERE )"), ("Parse", "line 1, column 30")),
        (("late.csv", "SELECT COUNT(*) FROM S3Object"), ("near byte 80,007", "--encoding")),
        (("report.csv", "--encoding", "zlib"), ("zlib is unknown",)),
        (("report.csv", "--delimiter", "ab"), ("--delimiter",)),
        (("cities.json", "--skip-lines", "1"), ("are for CSV",)),
        (("missing.csv",), ("NoSuchKey",)),
        (("numbers",), ("--format",)),
        (("",), ("s3://BUCKET/KEY",)),
    ],
)
def test_error_is_one_line(server, arguments, words):
    result = sql(server, *arguments)
    assert result.returncode == 2
    assert result.stdout == ""
    assert result.stderr.count("\n") == 1
    assert all(word in result.stderr for word in words), result.stderr


@pytest.mark.full
def test_server_without_plugin_names_the_package(server_without_select):
    result = sql(server_without_select, "cities.json")
    assert result.returncode == 2
    assert "install the package bleepstore-select" in result.stderr


@pytest.mark.full
def test_spaces_in_header_and_decimal_commas_are_named_as_causes(server):
    assert 'Write " city", or TRIM(" city")' in sql(server, "typed.csv", "SELECT city FROM S3Object").stderr
    result = sql(server, "prices.csv", "SELECT SUM(price) FROM S3Object")
    assert result.returncode == 2
    assert "decimal comma" in result.stderr
