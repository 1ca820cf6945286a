"""A server that is restarted with other entries, and the requests that show what these grant."""

import json
from contextlib import closing

import boto3
import httpx
import pytest
from botocore.config import Config

from tests.support.commands import run
from tests.support.query_calls import succeeds
from tests.support.server import ServerProcess

SESSION = boto3.session.Session(region_name="us-east-1")
SECRET = "the-secret-of-app"
APP = {"access_key": "app", "secret_key": SECRET, "rights": ["read-write:lake"]}
TARGETS = {"targets": {"hook": {"type": "webhook", "url": "http://127.0.0.1:1/"}}}
LAKE = {"Bucket": "lake"}


def lake(**options):
    return [{"lake": options}]


def statement(effect, keys, principal="*", action="s3:GetObject"):
    resource = f"arn:aws:s3:::lake/{keys}"
    return {"Effect": effect, "Principal": principal, "Action": action, "Resource": resource}


def policy(*statements):
    return {"Version": "2012-10-17", "Statement": list(statements)}


def is_public(server, key="a"):
    """Whether an anonymous client can read an object."""
    server.s3.put_object(**LAKE, Key=key, Body=b"")
    return httpx.get(f"{server.url}/lake/{key}", trust_env=False).status_code == 200


def can_write(server, key="a", access_key="app"):
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": SECRET}
    config = Config(retries={"total_max_attempts": 1})
    with closing(SESSION.client("s3", endpoint_url=server.url, config=config, **keys)) as s3:
        return succeeds(s3.put_object, **LAKE, Key=key, Body=b"")


class DeclaredStore:
    def __init__(self, folder):
        self.server = ServerProcess(folder)

    @property
    def s3(self):
        return self.server.s3

    def declare(self, **settings):
        defaults = {"metadata": {"durability": "relaxed"}, "console": {"enabled": False}}
        self.server.settings = {**defaults, "notifications": TARGETS, **settings}

    def start(self, **settings):
        assert self.server.stop() == 0
        self.declare(**settings)
        self.server.start()
        assert self.server.log_lines("Traceback") == []

    def refusal(self, **settings):
        """The output of a start that must be refused."""
        with pytest.raises(RuntimeError, match="the server ended"):
            self.start(**settings)
        self.server.kill()
        assert self.server.log_lines("Traceback") == []
        return self.server.log.read_text()

    def check(self, status=0, **settings):
        """The output of ``config check``."""
        self.declare(data_dir=str(self.server.data), **settings)
        return run("config", "check", self.server.configure(), status=status, environ=self.server.environ)

    def command(self, *words):
        return run(*words, "--config", self.server.configure(), "--endpoint", self.server.url)

    def statements(self):
        return json.loads(self.s3.get_bucket_policy(**LAKE)["Policy"])["Statement"]

    def put_policy(self, *statements):
        self.s3.put_bucket_policy(**LAKE, Policy=json.dumps(policy(*statements)))

    def rule_ids(self):
        return [rule["ID"] for rule in self.s3.get_bucket_lifecycle_configuration(**LAKE)["Rules"]]

    def queues(self):
        return self.s3.get_bucket_notification_configuration(**LAKE).get("QueueConfigurations", [])

    def versioning(self):
        return self.s3.get_bucket_versioning(**LAKE).get("Status")
