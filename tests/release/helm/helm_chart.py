"""Runs Helm with the chart. It reaches no Kubernetes other than the one that a test passes."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import yaml

from tests.support.accounts import FIRST
from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE

CHART = ROOT / "deploy/helm"
TOOLS = ROOT / ".tools/helm"
RELEASE = "store"
NAME = "store-bleepstore"
"""The name of the StatefulSet of this release."""

Document = dict[str, Any]

MINIMAL: Document = {"image": {"repository": "bleepstore"}, "existingSecret": "store-keys"}
FULL: Document = yaml.load(Path(__file__).with_name("full_values.yaml").read_text(), yaml.SafeLoader)
FULL = json.loads(json.dumps(FULL, default=str))  # Helm reads dates as text
SECRETS = {
    "minio": {"root-user": "minio-root", "root-password": "the-password-of-minio"},
    "people": {
        "alice": "secret-of-alice",
        "alice.notebook": "secret-of-notebook",
        "tenant": "secret-of-tenant",
    },
    "store-keys": {
        "rootUser": "team",
        "rootPassword": "a-secret-of-yours",
        "keyFile": "a random text of 32 characters or more\n",
        "clusterSecret": "a-long-random-text",
        "metricsToken": "the-token-of-prometheus",
        "rootKey": "5a" * 32,
        "backupKey": "6b" * 32 + "\n",
        "app": "secret-of-app\n",
    },
    "offsite": {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key},
}
"""The Secrets that these values name."""


class HelmFailed(Exception):
    """The message is the output of Helm."""


def helm(*arguments: str | Path, values: Document | None = None, kubeconfig: Path | None = None) -> str:
    """The output of a command. Raises HelmFailed."""
    environ = {name: value for name, value in os.environ.items() if not name.startswith(("HELM_", "KUBE"))}
    environ["KUBECONFIG"] = str(kubeconfig or os.devnull)
    if kubeconfig is not None:
        environ["KUBECACHEDIR"] = str(kubeconfig.with_name("cache"))
    result = subprocess.run(
        [TOOLS / "bin/helm", *arguments, *(() if values is None else ("--values", "-"))],
        input=json.dumps(values),
        env=environ,
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        check=False,
    )
    if result.returncode != 0:
        raise HelmFailed(result.stdout + result.stderr)
    return result.stdout


def render(values: Document, *, chart: Path = CHART, release: str = RELEASE) -> dict[str, Document]:
    """The objects by ``KIND/NAME``. Raises HelmFailed."""
    documents = filter(None, yaml.safe_load_all(helm("template", release, chart, values=values)))
    return {f"{document['kind']}/{document['metadata']['name']}": document for document in documents}


def pod_template(objects: dict[str, Document]) -> Document:
    return objects[f"StatefulSet/{NAME}"]["spec"]["template"]
