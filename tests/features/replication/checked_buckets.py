"""Runs ``bleepstore replication check`` and its calls of the admin API."""

import json
from collections import Counter
from contextlib import closing

from bleepstore.client.blocking import BlockingClient
from bleepstore.secret import Secret

from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.replication import wait_until_sent


def command(server, bucket, *flags, status=0):
    """The lines that the command prints."""
    options = "--endpoint", server.url, "--config", server.configure()
    return run("replication", "check", bucket, *flags, *options, status=status).splitlines()


def json_command(server, bucket, *flags, status=0):
    return [json.loads(line) for line in command(server, bucket, "--json", *flags, status=status)]


def pages(server, bucket, *, account=FIRST, repair=False, **query):
    """All replies of a check, without the time that a command needs to start."""
    method, action = ("POST", "repair") if repair else ("GET", "check")
    connection = BlockingClient(
        server.url, account.access_key, Secret(account.secret_key), server.region, None
    )
    with closing(connection) as admin:
        while True:
            yield (page := admin.call(method, "buckets", bucket, "replication", action, **query))
            if page["after"] is None:
                return
            query["after"] = page["after"]


class Checked:
    """The sum of the replies of a check without an error."""

    def __init__(self, server, bucket, **query):
        self.findings = []
        self.counts = Counter()
        self.calls = 0
        for page in pages(server, bucket, **query):
            assert page["error"] is None
            self.findings += page["findings"]
            self.counts.update(page["counts"])
            self.calls += 1
        self.kinds = sorted((finding["kind"], finding["key"]) for finding in self.findings)
        self.details = {finding["key"]: finding["detail"] for finding in self.findings}


def repair(server, bucket, **query):
    """Repair, wait for the copies, and see that both sides are equal. Returns the first check."""
    repaired = Checked(server, bucket, repair=True, **query)
    wait_until_sent(server, bucket)
    assert Checked(server, bucket, **query).findings == []
    return repaired


def put(s3, bucket, key, body=b"content", **more):
    return s3.put_object(Bucket=bucket, Key=key, Body=body, **more)["VersionId"]
