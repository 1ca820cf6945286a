"""Runs a pod of the rendered StatefulSet as a process, in place of the kubelet.

Arguments, variables and files are the rendered ones, with three differences. The volumes are folders below
the folder of the pod. The pod listens on a loopback address of its own instead of 0.0.0.0. The name of the
headless Service is replaced by the addresses of the pods.
"""

from __future__ import annotations

import re
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import boto3
import httpx
from botocore.config import Config

from tests.release.helm.helm_chart import NAME, SECRETS, Document, pod_template
from tests.support.cluster.node_ports import is_encrypted
from tests.support.commands import command
from tests.support.shell import environment
from tests.support.waiting import PATIENCE, wait_for


class Pod:
    """One pod. A new pod with the same folder has the same data volume."""

    def __init__(
        self,
        objects: dict[str, Document],
        folder: Path,
        address: str,
        addresses: Sequence[str],
        number: int = 0,
        code: Mapping[str, str] | None = None,
    ) -> None:
        """``code``: the image is an earlier release, from ``release_code.environment_of``."""
        self.name = f"{NAME}-{number}"
        self.address = address
        self.folder = folder
        self._objects = objects
        self._spec = pod_template(objects)["spec"]
        (self._container,) = self._spec["containers"]
        self._mounts = {mount["name"]: mount["mountPath"] for mount in self._container["volumeMounts"]}
        self._write_volumes()
        self._environ = {**self._variables(addresses), **(code or {})}
        with (folder / "log").open("wb") as log:
            self._process = subprocess.Popen(
                self._command(self._container["args"]), env=self._environ, cwd=folder, stdout=log, stderr=log
            )

    def _local(self, text: str) -> str:
        """The text with the paths of the volumes on this machine."""
        paths = "|".join(self._mounts.values())
        return re.sub(rf"(?<!\S)({paths})\b", lambda match: f"{self.folder}{match[0]}", text)

    def _command(self, arguments: Sequence[str]) -> list[str]:
        assert arguments[0] == "bleepstore"
        return [*command(), *map(self._local, arguments[1:])]

    def _write_volumes(self) -> None:
        (Path(self._local(self._mounts["data"])) / "lost+found").mkdir(parents=True, exist_ok=True)
        for volume in self._spec["volumes"]:
            mount = Path(self._local(self._mounts[volume["name"]]))
            mount.mkdir(exist_ok=True)
            if "configMap" in volume:
                for name, text in self._objects[f"ConfigMap/{volume['configMap']['name']}"]["data"].items():
                    (mount / name).write_text(self._local(text))
            for source in volume.get("projected", {}).get("sources", ()):
                for item in source["secret"]["items"]:
                    path = mount / item["path"]
                    path.parent.mkdir(exist_ok=True)
                    path.write_text(SECRETS[source["secret"]["name"]][item["key"]])
                    # In Kubernetes the file belongs to root, and the server reads it through the group.
                    path.chmod(volume["projected"]["defaultMode"] & ~0o070 | 0o200)

    def _variables(self, addresses: Sequence[str]) -> dict[str, str]:
        variables: dict[str, str] = {}
        for source in self._container.get("envFrom", ()):
            variables |= SECRETS[source["secretRef"]["name"]]
        for variable in self._container["env"]:
            match variable:
                case {"valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}:
                    value = self.address
                case {"valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}:
                    value = self.name
                case {"valueFrom": {"secretKeyRef": {"name": name, "key": key}}}:
                    value = SECRETS[name][key]
                case _:
                    value = re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], variable["value"])
            variables[variable["name"]] = self.address if value == "0.0.0.0" else self._local(value)
        if peers := variables.get("BLEEPSTORE_CLUSTER_PEERS"):
            name, port = peers.split(":")
            service = self._objects[f"Service/{name}"]["spec"]
            assert service["clusterIP"] == "None"
            assert service["publishNotReadyAddresses"] is True
            assert self.is_selected(service["selector"])
            variables["BLEEPSTORE_CLUSTER_PEERS"] = ",".join(f"{address}:{port}" for address in addresses)
        inherited = {name: value for name, value in environment().items() if not name.startswith("MINIO_")}
        return {**inherited, "HOME": str(self.folder), **variables}

    def is_selected(self, selector: Document) -> bool:
        labels = pod_template(self._objects)["metadata"]["labels"]
        return selector.items() <= {**labels, "statefulset.kubernetes.io/pod-name": f"{NAME}-0"}.items()

    def _port(self, name: str) -> int:
        return next(entry["containerPort"] for entry in self._container["ports"] if entry["name"] == name)

    def url(self, port: str = "s3") -> str:
        return f"http://{self.address}:{self._port(port)}"

    def is_encrypted(self) -> bool:
        """Whether its ports for other pods use TLS."""
        return is_encrypted(self.address, self._port("internal"))

    def get(self, port: str, path: str, **headers: str) -> httpx.Response:
        return httpx.get(self.url(port) + path, headers=headers, timeout=PATIENCE, trust_env=False)

    def passes(self, probe: str) -> bool:
        assert self._process.poll() is None, (self.folder / "log").read_text()
        request = self._container[probe]["httpGet"]
        try:
            return self.get(request["port"], request["path"]).status_code == 200
        except httpx.TransportError:
            return False

    def wait_until_ready(self) -> None:
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            wait_for(lambda probe=probe: self.passes(probe), probe)

    def wait_until_exit(self) -> int:
        return self._process.wait(PATIENCE)

    def s3(self, access_key: str, secret_key: str) -> Any:
        return boto3.client(
            "s3",
            endpoint_url=self.url(),
            aws_access_key_id=access_key,
            aws_secret_access_key=secret_key.strip(),
            region_name="us-east-1",
            config=Config(retries={"total_max_attempts": 20}, proxies={}),
        )

    def execute(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """``kubectl exec``."""
        return subprocess.run(
            self._command(arguments),
            env=self._environ,
            cwd=self.folder,
            capture_output=True,
            text=True,
            timeout=PATIENCE,
            check=False,
        )

    def files_outside_of_volumes(self) -> set[str]:
        """The names in the current directory and in HOME. In Kubernetes, both are read-only."""
        return {f"/{path.name}" for path in self.folder.iterdir()} - {*self._mounts.values(), "/log"}

    def stop(self) -> int:
        self._process.terminate()
        try:
            return self._process.wait(self._spec["terminationGracePeriodSeconds"])
        except subprocess.TimeoutExpired:
            self._process.kill()
            return self._process.wait()
