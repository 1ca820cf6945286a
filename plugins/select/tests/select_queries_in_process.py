"""Runs queries with the code of the query process, but in the test's process and on bytes."""

import io
import json
from xml.sax.saxutils import escape

import pyarrow.parquet
from bleepstore_select.execution import execute
from bleepstore_select.select_request import Limits, parse_request
from bleepstore_select.server_channel import ServerChannel
from bleepstore_select.sql.statement_parser import parse

LIMITS = Limits(memory=512 << 20, record_bytes=1 << 20, threads=2)
HEADER = {"CSV": {"FileHeaderInfo": "USE"}}
PLAIN = {"CSV": {}}
LINES = {"JSON": {"Type": "LINES"}}
DOCUMENT = {"JSON": {"Type": "DOCUMENT"}}
PARQUET = {"Parquet": {}}


class BytesChannel(ServerChannel):
    def __init__(self, data, piece):
        super().__init__(None, None, len(data))
        self.data = data
        self.piece = piece
        self.result = b""
        self.error = None

    def read(self, start, length):
        return self.data[start : start + length]

    def pieces(self, start):
        return (self.read(offset, self.piece) for offset in range(start, self.size, self.piece))

    def send(self, payload):
        self.result += payload

    def send_records(self, data):
        self.result += data

    def fail(self, error):
        self.error = error


def xml(content):
    if not isinstance(content, dict):
        return escape(str(content))
    return "".join(f"<{name}>{xml(value)}</{name}>" for name, value in content.items())


def request(expression, source, output, **more):
    content = {"Expression": expression, "ExpressionType": "SQL", **more}
    content |= {"InputSerialization": source, "OutputSerialization": output}
    return xml({"SelectObjectContentRequest": content}).encode()


def run(data, expression, source, output=PLAIN, *, piece=1 << 16, **more):
    """The result as text. Raises QueryError."""
    channel = BytesChannel(data, piece)
    parsed = parse_request(request(expression, source, output, **more))
    try:
        execute(parsed, parse(parsed.expression), channel, LIMITS)
    finally:
        if channel.error is not None:
            raise channel.error
    return channel.result.decode(errors="replace")


def records(data, expression, source, **more):
    return [json.loads(line) for line in run(data, expression, source, {"JSON": {}}, **more).splitlines()]


def parquet(columns, **options):
    file = io.BytesIO()
    pyarrow.parquet.write_table(pyarrow.table(columns), file, **options)
    return file.getvalue()
