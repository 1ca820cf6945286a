"""A client of ListenBucketNotification that shows when its reply begins and ends."""

import json
import sqlite3
from contextlib import closing
from http.client import HTTPConnection
from time import monotonic
from urllib.parse import quote, urlencode

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.support.accounts import FIRST
from tests.support.waiting import PATIENCE

CHANGES = ("s3:ObjectCreated:*", "s3:ObjectRemoved:*")


class EventStream:
    """It is connected when the constructor returns."""

    def __init__(self, url, bucket, pair=FIRST, *, events=CHANGES, **parameters):
        target = f"/{bucket}?{urlencode({'events': events, **parameters}, doseq=True, quote_via=quote)}"
        request = AWSRequest("GET", url + target)
        credentials = Credentials(pair.access_key, pair.secret_key, getattr(pair, "token", None))
        S3SigV4Auth(credentials, "s3", "us-east-1").add_auth(request)
        self._connection = HTTPConnection(url.removeprefix("http://"), timeout=PATIENCE)
        self._connection.request("GET", target, headers=dict(request.headers))
        self.reply = self._connection.getresponse()
        self.status = self.reply.status

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.reply.close()
        self._connection.close()

    def records(self, count=None):
        """The next records. Without ``count``, all until the reply ends."""
        assert self.status == 200, self.reply.read()
        records = []
        line = b""
        deadline = monotonic() + PATIENCE
        while len(records) != count and (data := self.reply.readline(4096 if line.strip() else 1)):
            assert monotonic() < deadline, records
            line += data
            if line.endswith(b"\n"):
                records += json.loads(line)["Records"] or ()
                line = b""
        return records

    def keys(self, count=None):
        return [record["s3"]["object"]["key"] for record in self.records(count)]


def stored(server, query):
    """The first value of a query on the server's database."""
    with closing(sqlite3.connect(f"file:{server.directory}/data/metadata.db?mode=ro", uri=True)) as database:
        return database.execute(query).fetchone()[0]


def watch_rows(server):
    return stored(server, "SELECT (SELECT count(*) FROM watches) + (SELECT count(*) FROM watched_events)")
