"""The commands that BleepStore prints for a missing distribution install it from the same kind of source."""

from __future__ import annotations

import json
import re
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.release.install.installers import commit_all, installing_with
from tests.release.install.installing import UV, environment, run, serving
from tests.release.install.test_clouds import client_of
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.timeout(1800), pytest.mark.full]

FOLDERS = {"bleepstore-core": "core", "bleepstore-backend-local": "plugins/backend-local"}
RULE = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "old/"}, "Expiration": {"Days": 1}}


@contextmanager
def store(programs: Path) -> Iterator[Any]:
    """A client of the store in the current directory. A day of its lifecycle rules is one second."""
    with serving(programs, Path.cwd(), "data", environ={"BLEEPSTORE_LIFECYCLE_DAY": "1s"}) as endpoint:
        yield client_of(endpoint)


@pytest.mark.parametrize("source", ["wheels", "folders", "git"])
def test_printed_commands_install_features_and_transfer(source, programs, our_wheels, checkout):
    install = installing_with("pip", programs)
    url = commit_all(checkout).replace("file://", "file://localhost")  # older releases of pip need a host
    requirements = {
        "wheels": [str(our_wheels[name]) for name in FOLDERS],
        "folders": [str(checkout / folder) for folder in FOLDERS.values()],
        "git": [f"{name} @ {url}#subdirectory={folder}" for name, folder in FOLDERS.items()],
    }
    run(*install, *requirements[source])

    # The store gets a lifecycle rule, and then loses the distribution that applies it.
    run(*install, "--no-deps", str(our_wheels["bleepstore-features"]))
    with store(programs) as s3:
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="cat", Body=b"kept")
        s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [RULE]})
    run(UV, "pip", "uninstall", "--python", str(programs / "python"), "bleepstore-features")

    def output_of(*words: str) -> str:
        command = [programs / "bleepstore", *words]
        done = subprocess.run(command, env=environment(), capture_output=True, text=True, check=False)
        return done.stdout + done.stderr

    def remedies(endpoint: str) -> list[str]:
        problems = json.loads(output_of("status", "--json", "--endpoint", endpoint))["problems"]
        return [problem["remedy"] for problem in problems if problem["kind"] == "missing-feature"]

    with store(programs) as s3:
        (remedy,) = wait_for(lambda: remedies(s3.meta.endpoint_url))
    for message in (remedy, output_of("export", "data", "exported")):
        (arguments,) = re.findall(r"pip install ([^`\n]+)", message)
        run(*install, *shlex.split(arguments))

    with store(programs) as s3:
        s3.put_object(Bucket="photos", Key="old/dog")
        wait_for(lambda: s3.list_objects_v2(Bucket="photos", Prefix="old/")["KeyCount"] == 0)
    run(str(programs / "bleepstore"), "export", "data", "exported")
    assert Path("exported/photos/cat").read_bytes() == b"kept"
