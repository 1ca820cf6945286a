"""A running server with one bucket and one target for a test, and commands that run in the test's process."""

from __future__ import annotations

import contextlib
import io
import json
import secrets
from pathlib import Path
from typing import Any

from bleepstore.cli.main import main

from tests.support.encryption import key_file
from tests.support.server import ServerProcess


class ServedBackups:
    def __init__(self, server: ServerProcess, folder: Path) -> None:
        self.server = server
        self.s3 = server.s3
        self.folder = folder
        self.target = folder / "target"
        self.key = key_file(folder / "backup.key")
        self.url = f"file://{self.target}"
        self.bucket = f"photos-{secrets.token_hex(4)}"
        self.s3.create_bucket(Bucket=self.bucket)

    def command(self, *words: object, status: int = 0) -> tuple[str, str]:
        """Returns standard output and standard error."""
        with (
            contextlib.redirect_stdout(io.StringIO()) as output,
            contextlib.redirect_stderr(io.StringIO()) as errors,
        ):
            code = main([*map(str, words), "--config", str(self.server.configure())])
        assert code == status, output.getvalue() + errors.getvalue()
        return output.getvalue(), errors.getvalue()

    def run(self, *words: object, status: int = 0) -> str:
        """Run a command with the key of the backups. Returns all output."""
        return "".join(self.command(*words, "--key-file", self.key, status=status))

    def back_up(self, status: int = 0) -> None:
        self.run("backup", self.server.data, self.url, status=status)

    def get(self, key: str, *options: object, status: int = 0) -> str:
        return self.run(*self._words("get", key), *options, status=status)

    def lines(self, action: str, key: str, *options: object, status: int = 0) -> list[dict[str, Any]]:
        """The output of ``find`` or ``get`` with ``--json``."""
        words = (*self._words(action, key), *options, "--json", "--key-file", self.key)
        return [*map(json.loads, self.command(*words, status=status)[0].splitlines())]

    def _words(self, action: str, key: str) -> tuple[object, ...]:
        return "backups", action, f"s3://{self.bucket}/{key}", self.server.data, self.url

    def put(self, files: dict[str, bytes], **arguments: Any) -> None:
        for key, content in files.items():
            self.s3.put_object(Bucket=self.bucket, Key=key, Body=content, **arguments)

    def delete(self, *keys: str) -> None:
        for key in keys:
            self.s3.delete_object(Bucket=self.bucket, Key=key)

    def objects(self, bucket: str = "") -> dict[str, bytes]:
        bucket = bucket or self.bucket
        keys = [entry["Key"] for entry in self.s3.list_objects_v2(Bucket=bucket).get("Contents", ())]
        return {key: self.s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}

    def point(self, number: int) -> Path:
        return self.target / "points" / f"{number:010}"
