"""A server with two workers for the tests of ``mc admin``, and its users."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from typing import Any

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, policy
from tests.support.minio_admin import minio_admin
from tests.support.query_calls import KeyPair, connect, outcome
from tests.support.server import ServerProcess

READ = json.loads(policy(allow("s3:GetObject", "lake/*")))
"""A policy for a service account."""
ALLOWED = ""
DENIED = "403 AccessDenied"
UNKNOWN_KEY = "403 InvalidAccessKeyId"
CONFIGURED = KeyPair("configured", "configured", "secret-of-configured")


class Scene:
    """The server has the object ``lake/file``."""

    def __init__(self, server: ServerProcess) -> None:
        self.server = server
        self.url = server.url
        self.root = minio_admin(self.url)
        self.iam = connect(self.url, "iam", FIRST)
        self._numbers = count()

    def name(self) -> str:
        """A name that no test has used."""
        return f"name-{next(self._numbers)}"

    def user(self, *statements: dict[str, Any]) -> KeyPair:
        """A new user of ``mc admin``. It may use all of S3, and has these statements."""
        name = self.name()
        self.root.user_add(name, f"secret-of-{name}")
        document = policy(allow("s3:*"), *statements)
        self.iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=document)
        return KeyPair(name, name, f"secret-of-{name}")

    def service_account(self, parent: Any, **options: Any) -> KeyPair:
        """A key that a user adds for itself."""
        keys = json.loads(minio_admin(self.url, parent).add_service_account(**options))["credentials"]
        return KeyPair(getattr(parent, "user", ""), keys["accessKey"], keys["secretKey"])

    def read(self, pair: Any) -> str:
        return outcome(
            lambda: connect(self.url, "s3", pair).get_object(Bucket="lake", Key="file")["Body"].read()
        )

    def write(self, pair: Any) -> str:
        return outcome(connect(self.url, "s3", pair).put_object, Bucket="lake", Key="other", Body=b"")


@contextmanager
def running_scene(folder: Path) -> Iterator[Scene]:
    users = [{"access_key": CONFIGURED.access_key, "secret_key": CONFIGURED.secret_key}]
    settings = {"buckets": ["lake"], "users": users}
    server = ServerProcess(folder, workers=2, settings=settings).start()
    try:
        connect(server.url, "s3", FIRST).put_object(Bucket="lake", Key="file", Body=b"data")
        yield Scene(server)
        log = server.log.read_text()
        assert "Traceback" not in log
        assert "secret-of-" not in log
    finally:
        server.kill()
