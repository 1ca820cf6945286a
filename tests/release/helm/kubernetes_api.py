"""The real API server of Kubernetes, on this machine. It validates and stores objects, and runs no pods."""

from __future__ import annotations

import base64
import json
import secrets
import ssl
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

import httpx
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from tests.release.helm.helm_chart import CHART, NAME, RELEASE, SECRETS, TOOLS, Document, helm
from tests.support.ports import free_port
from tests.support.waiting import PATIENCE, wait_for

GROUPS = {"StatefulSet": "apps", "Ingress": "networking.k8s.io", "PodDisruptionBudget": "policy"}


class Namespace:
    """A new namespace with the Secrets of the tests. It admits only pods of the standard "restricted"."""

    def __init__(self, client: httpx.Client, kubeconfig: Path) -> None:
        self.client = client
        self.name = f"test-{secrets.token_hex(4)}"
        self._kubeconfig = kubeconfig
        metadata = {"name": self.name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}
        client.post("/api/v1/namespaces", json={"metadata": metadata}).raise_for_status()
        for name, entries in SECRETS.items():
            self.set_secret(name, entries)

    def path(self, kind: str, name: str) -> str:
        group = f"apis/{GROUPS[kind]}" if kind in GROUPS else "api"
        plural = kind.lower() + ("es" if kind.endswith("s") else "s")
        return f"/{group}/v1/namespaces/{self.name}/{plural}/{name}"

    def apply(self, document: Document, **parameters: str) -> httpx.Response:
        """Create or change an object as Argo CD does, without Helm. Unknown fields are errors."""
        return self.client.patch(
            self.path(document["kind"], document["metadata"]["name"]),
            params={"fieldManager": "test", "force": "true", "fieldValidation": "Strict", **parameters},
            headers={"content-type": "application/apply-patch+yaml"},
            content=json.dumps({**document, "metadata": {**document["metadata"], "namespace": self.name}}),
        )

    def get(self, kind: str, name: str) -> Document | None:
        response = self.client.get(self.path(kind, name))
        return None if response.status_code == 404 else response.raise_for_status().json()

    def delete(self, kind: str, name: str) -> None:
        self.client.delete(self.path(kind, name)).raise_for_status()

    def set_secret(self, name: str, entries: Mapping[str, str]) -> None:
        data = {key: base64.b64encode(value.encode()).decode() for key, value in entries.items()}
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "data": data}
        self.apply(secret).raise_for_status()

    def set_pod(self, number: int, *, is_ready: bool) -> None:
        """Create a pod of the StatefulSet, and report its state as the kubelet would."""
        name = f"{NAME}-{number}"
        spec = (self.get("StatefulSet", NAME) or {})["spec"]["template"]["spec"]
        if self.get("Pod", name) is None:
            data = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-{name}"}}
            spec = {**spec, "volumes": [*spec["volumes"], data]}
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
            self.apply(pod).raise_for_status()
        conditions = [{"type": "PodScheduled", "status": "True"}, {"type": "Ready", "status": str(is_ready)}]
        self.patch("Pod", f"{name}/status", {"status": {"conditions": conditions}})

    def patch(self, kind: str, name: str, change: Document) -> None:
        headers = {"content-type": "application/merge-patch+json"}
        self.client.patch(
            self.path(kind, name), headers=headers, content=json.dumps(change)
        ).raise_for_status()

    def scale(self, replicas: int) -> None:
        """``kubectl scale``."""
        self.patch("StatefulSet", f"{NAME}/scale", {"spec": {"replicas": replicas}})

    def helm(self, *arguments: str | Path, values: Document | None = None) -> str:
        return helm(*arguments, "--namespace", self.name, values=values, kubeconfig=self._kubeconfig)

    def upgrade(self, values: Document, chart: Path = CHART) -> str:
        """Install or upgrade, and create the claims and the ready pods of a cluster. Raises HelmFailed."""
        output = self.helm("upgrade", "--install", RELEASE, chart, values=values)
        spec = (self.get("StatefulSet", NAME) or {})["spec"]
        (template,) = spec["volumeClaimTemplates"]
        for number in range(spec["replicas"]):
            name = f"{template['metadata']['name']}-{NAME}-{number}"
            if self.get("PersistentVolumeClaim", name) is None:
                claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "spec": template["spec"]}
                self.apply({**claim, "metadata": {"name": name}}).raise_for_status()
            if spec["replicas"] > 1 and self.get("Pod", f"{NAME}-{number}") is None:
                self.set_pod(number, is_ready=True)
        return output


@contextmanager
def api_server(folder: Path) -> Iterator[tuple[httpx.Client, Path]]:
    """A client of a new API server, and the kubeconfig for Helm."""
    database, peers = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    port = free_port()
    token = secrets.token_hex(16)
    url = f"https://127.0.0.1:{port}"
    certificate = folder / "apiserver.crt"
    with ExitStack() as stack:
        stack.enter_context(_running(folder, "etcd", _etcd_options(database, peers)))
        options = _api_server_options(folder, database, port, token)
        process = stack.enter_context(_running(folder, "kube-apiserver", options))

        def is_ready() -> bool:
            assert process.poll() is None, (folder / "kube-apiserver.log").read_text()[-2000:]
            try:
                with _client(url, certificate, token) as client:
                    return client.get("/readyz").is_success
            except (OSError, httpx.TransportError):
                return False

        wait_for(is_ready, "API server")
        yield stack.enter_context(_client(url, certificate, token)), _kubeconfig(url, certificate, token)


def _etcd_options(url: str, peers: str) -> Document:
    return {
        "data-dir": "etcd",
        "listen-client-urls": url,
        "advertise-client-urls": url,
        "listen-peer-urls": peers,
        "initial-advertise-peer-urls": peers,
        "initial-cluster": f"default={peers}",
        "unsafe-no-fsync": "true",
    }


def _api_server_options(folder: Path, database: str, port: int, token: str) -> Document:
    key = ec.generate_private_key(ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.TraditionalOpenSSL,
        serialization.NoEncryption(),
    )
    (folder / "accounts.key").write_bytes(key)
    (folder / "tokens.csv").write_text(f"{token},test,test,system:masters\n")
    return {
        "etcd-servers": database,
        "bind-address": "127.0.0.1",
        "advertise-address": "127.0.0.1",
        "endpoint-reconciler-type": "none",
        "secure-port": port,
        "cert-dir": folder,
        "token-auth-file": "tokens.csv",
        "service-account-issuer": "test",
        "service-account-key-file": "accounts.key",
        "service-account-signing-key-file": "accounts.key",
        "service-cluster-ip-range": "10.96.0.0/16",
        "watch-cache": "false",
        # Both wait for a controller.
        "disable-admission-plugins": "ServiceAccount,StorageObjectInUseProtection",
    }


@contextmanager
def _running(folder: Path, program: str, options: Document) -> Iterator[subprocess.Popen[bytes]]:
    command = [TOOLS / "bin" / program, *(f"--{name}={value}" for name, value in options.items())]
    with (
        (folder / f"{program}.log").open("wb") as log,
        subprocess.Popen(command, cwd=folder, stdout=log, stderr=log, env={}) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def _client(url: str, certificate: Path, token: str) -> httpx.Client:
    return httpx.Client(
        base_url=url,
        verify=ssl.create_default_context(cafile=certificate),
        headers={"authorization": f"Bearer {token}"},
        timeout=PATIENCE,
        trust_env=False,
    )


def _kubeconfig(url: str, certificate: Path, token: str) -> Path:
    path = certificate.with_name("kubeconfig")
    path.touch(mode=0o600)
    configuration = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "test", "cluster": {"server": url, "certificate-authority": str(certificate)}}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    path.write_text(json.dumps(configuration))
    return path
