"""Uploads a file with the AWS CLI."""

from __future__ import annotations

import os
import resource
import shutil
import subprocess
import time
from pathlib import Path

from bench import BUCKET, ROOT
from load import Load
from servers import Server

INSTALLED = ROOT / ".tools/clients/programs/bin/aws"


def program() -> str | None:
    """The path of the CLI: the one that ``make client-environments`` installs, or the one in PATH."""
    return str(INSTALLED) if INSTALLED.exists() else shutil.which("aws")


def version(path: str) -> str | None:
    """The version of the CLI, or ``None`` if it does not start."""
    done = subprocess.run([path, "--version"], capture_output=True, text=True)
    return None if done.returncode else done.stdout.partition(" ")[0].strip()


def upload(path: str, server: Server, file: Path, key: str) -> Load:
    """Run ``aws s3 cp`` with its default settings, counted as one request."""
    environment = {
        **{name: value for name, value in os.environ.items() if not name.startswith("AWS_")},
        "AWS_ACCESS_KEY_ID": server.access_key,
        "AWS_SECRET_ACCESS_KEY": server.secret_key,
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_EC2_METADATA_DISABLED": "true",
        "no_proxy": "*",
    }
    command = [path, "--endpoint-url", server.url, "s3", "cp", "--only-show-errors"]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    begun = time.perf_counter()
    done = subprocess.run(
        [*command, str(file), f"s3://{BUCKET}/{key}"], capture_output=True, text=True, env=environment
    )
    seconds = time.perf_counter() - begun
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    cpu = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    if done.returncode:
        return Load(0, seconds, 0, 1, cpu, told=done.stderr.strip())
    return Load(1, seconds, 0, 0, cpu)
