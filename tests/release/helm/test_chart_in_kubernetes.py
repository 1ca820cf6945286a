"""Installations and upgrades with the real API server of Kubernetes."""

from __future__ import annotations

import shutil

import pytest

from tests.release.helm.helm_chart import (
    CHART,
    FULL,
    MINIMAL,
    NAME,
    RELEASE,
    SECRETS,
    HelmFailed,
    pod_template,
    render,
)
from tests.release.helm.kubernetes_api import Namespace, api_server

pytestmark = [pytest.mark.system, pytest.mark.full]

CLUSTER = {**FULL, "serviceMonitor": {"enabled": False}}
"""The API server does not know a ServiceMonitor, because it lacks the operator."""
UNUSUAL = {
    **MINIMAL,
    "replicas": 5,
    "ipv6": True,
    "antiAffinity": "preferred",
    "console": {"enabled": False},
    "service": {"type": "LoadBalancer", "port": 80, "annotations": {"team": "storage"}},
    "ingress": {"s3": {"host": "s3.example.com"}},
    "persistence": {"accessMode": "ReadWriteOncePod", "size": "1.5Ti"},
    "config": {"server": {"tls": {"certificate": "/tls/tls.crt", "key": "/tls/tls.key"}}},
    "extraVolumes": [{"name": "tls", "secret": {"secretName": "tls"}}],
    "extraVolumeMounts": [{"name": "tls", "mountPath": "/tls"}],
    "envFrom": [{"secretRef": {"name": "more"}}],
    "imagePullSecrets": [{"name": "registry"}],
    "serviceAccountName": "store",
    "priorityClassName": "system-cluster-critical",
    "nodeSelector": {"disk": "ssd"},
    "nodeAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": {
            "nodeSelectorTerms": [{"matchExpressions": [{"key": "disk", "operator": "Exists"}]}]
        }
    },
    "tolerations": [{"key": "storage", "operator": "Exists"}],
    "topologySpreadConstraints": [
        {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}
    ],
}
THREE = {**MINIMAL, "replicas": 3}
CLAIM = "PersistentVolumeClaim"


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory):
    with api_server(tmp_path_factory.mktemp("kubernetes")) as server:
        yield server


@pytest.fixture
def namespace(kubernetes):
    return Namespace(*kubernetes)


def assert_refused(namespace, values, message):
    """The upgrade fails before it changes an object."""
    objects = (("StatefulSet", NAME), ("ConfigMap", NAME))
    before = [namespace.get(*names) for names in objects]
    with pytest.raises(HelmFailed, match=message):
        namespace.upgrade({**values, "buckets": ["new"]})
    assert [namespace.get(*names) for names in objects] == before


@pytest.mark.parametrize("values", [MINIMAL, CLUSTER, UNUSUAL], ids=["minimal", "cluster", "unusual"])
def test_objects_pass_strict_validation_and_pod_is_restricted(namespace, values):
    objects = render(values)
    template = pod_template(objects)
    data = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    spec = {**template["spec"], "volumes": [*template["spec"]["volumes"], data]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": spec}
    for document in (*objects.values(), pod):
        response = namespace.apply(document, dryRun="All")
        assert response.is_success, response.text
    assert "unknown" in namespace.apply({**pod, "spec": {**spec, "unknown": 1}}).json()["message"]
    assert "restricted" in namespace.apply({**pod, "spec": {**spec, "securityContext": {}}}).json()["message"]


def test_upgrade_to_new_chart_and_service_name_keeps_the_volumes(namespace, tmp_path):
    notes = namespace.upgrade(CLUSTER)
    assert f"S3 API: http://minio.{namespace.name}.svc:9000" in notes
    assert "The console is at https://console.example.com" in notes
    assert "only if the Secret" not in notes
    before = namespace.get("StatefulSet", NAME)
    chart = shutil.copytree(CHART, tmp_path / "chart")
    (chart / "Chart.yaml").write_text("{apiVersion: v2, name: bleepstore, version: 9.0.0, appVersion: 9.0.0}")
    namespace.upgrade({**CLUSTER, "service": {"name": "s3"}, "podLabels": {"a": "b"}, "replicas": 4}, chart)
    after = namespace.get("StatefulSet", NAME)
    assert after["metadata"]["uid"] == before["metadata"]["uid"]
    assert after["spec"]["volumeClaimTemplates"] == before["spec"]["volumeClaimTemplates"]
    assert after["spec"]["template"]["spec"]["containers"][0]["image"] == "bleepstore:9.0.0"
    assert namespace.get("Service", "s3") is not None


def test_other_volume_is_refused_until_the_statefulset_is_deleted(namespace):
    namespace.upgrade(MINIMAL)
    for name, value in {"size": "200Gi", "storageClass": "fast", "accessMode": "ReadWriteOncePod"}.items():
        assert_refused(namespace, {**MINIMAL, "persistence": {name: value}}, f"persistence.{name}: ")
    namespace.delete("StatefulSet", NAME)
    namespace.upgrade({**MINIMAL, "persistence": {"size": "200Gi"}})


def test_single_server_becomes_three_nodes_only_after_it_was_stopped(namespace):
    namespace.upgrade(MINIMAL)
    assert_refused(namespace, {**MINIMAL, "replicas": 3}, "between a single server and a cluster")
    namespace.delete("StatefulSet", NAME)
    assert_refused(namespace, {**MINIMAL, "replicas": 4}, "three new nodes could start an empty store")
    namespace.upgrade({**MINIMAL, "replicas": 3})
    assert_refused(namespace, MINIMAL, "between a single server and a cluster")


def test_fewer_replicas_are_refused_until_the_node_was_stopped(namespace):
    namespace.upgrade({**MINIMAL, "replicas": 4})
    assert_refused(namespace, {**MINIMAL, "replicas": 3}, "4 nodes are running")
    namespace.scale(0)
    assert_refused(namespace, {**MINIMAL, "replicas": 3}, f"the claim data-{NAME}-3 would have no node")
    namespace.scale(3)
    namespace.upgrade({**MINIMAL, "replicas": 3})


def test_uninstall_keeps_claims_and_secret_and_install_must_use_all_claims(namespace):
    namespace.upgrade({**MINIMAL, "replicas": 3})
    policy = namespace.get("StatefulSet", NAME)["spec"]["persistentVolumeClaimRetentionPolicy"]
    assert policy == {"whenDeleted": "Retain", "whenScaled": "Retain"}
    namespace.helm("uninstall", RELEASE)
    assert namespace.get("StatefulSet", NAME) is None
    assert all(namespace.get(CLAIM, f"data-{NAME}-{number}") for number in range(3))
    assert namespace.get("Secret", "store-keys") is not None
    assert_refused(namespace, MINIMAL, f"the claim data-{NAME}-1 would have no node")
    namespace.upgrade({**MINIMAL, "replicas": 3})


@pytest.mark.parametrize(("before", "after"), [(1, 3), (3, 1)])
def test_other_mode_without_helm_is_refused_by_kubernetes(namespace, before, after):
    old, new = (render({**MINIMAL, "replicas": replicas}) for replicas in (before, after))
    namespace.apply(old[f"StatefulSet/{NAME}"]).raise_for_status()
    assert "Forbidden" in namespace.apply(new[f"StatefulSet/{NAME}"]).json()["message"]
    assert new[f"ConfigMap/{NAME}"] == old[f"ConfigMap/{NAME}"]


def test_missing_secret_is_noted_and_missing_entry_is_refused(namespace):
    namespace.delete("Secret", "store-keys")
    notes = namespace.upgrade(MINIMAL)
    assert "only if the Secret store-keys" in notes
    assert "keyFile, rootPassword, rootUser." in notes
    assert f"port-forward service/{NAME}-console 9001" in notes
    namespace.set_secret("store-keys", {**SECRETS["store-keys"], "keyFile": ""})
    assert_refused(namespace, MINIMAL, "the Secret store-keys has no value for keyFile")
    namespace.set_secret("store-keys", {**SECRETS["store-keys"], "keyFile": "a" * 31 + "\n"})
    assert_refused(namespace, MINIMAL, "keyFile must contain a line of at least 32 characters")


def test_statefulset_of_another_origin_is_not_replaced(namespace):
    statefulset = render(MINIMAL)[f"StatefulSet/{NAME}"]
    del statefulset["spec"]["selector"]["matchLabels"]["bleepstore/mode"]
    namespace.apply(statefulset).raise_for_status()
    assert_refused(namespace, MINIMAL, "was not created by this chart")


def strategy(namespace):
    return namespace.get("StatefulSet", NAME)["spec"]["updateStrategy"]["type"]


def test_upgrade_is_refused_while_a_pod_is_unready_missing_or_ending(namespace):
    namespace.upgrade(THREE)
    namespace.set_pod(0, is_ready=False)
    assert_refused(namespace, THREE, f"while {NAME}-0 is not ready.*--set rollout=manual")
    namespace.delete("Pod", f"{NAME}-1")
    namespace.patch("Pod", f"{NAME}-2", {"metadata": {"finalizers": ["example.com/ending"]}})
    namespace.delete("Pod", f"{NAME}-2")
    assert_refused(namespace, THREE, f"while {NAME}-0, {NAME}-1, {NAME}-2 are not ready")
    namespace.upgrade({**THREE, "rollout": "forced"})
    assert strategy(namespace) == "RollingUpdate"


def test_repair_by_manual_rollout_replaces_no_pod_until_all_are_ready(namespace):
    namespace.upgrade(THREE)
    namespace.set_pod(0, is_ready=False)
    repaired = {**THREE, "resources": {"requests": {"memory": "1Gi"}}}
    assert "delete pod POD" in namespace.upgrade({**repaired, "rollout": "manual"})
    assert strategy(namespace) == "OnDelete"
    assert_refused(namespace, repaired, f"{NAME}-0 is not ready")
    namespace.set_pod(0, is_ready=True)
    assert "rollout status" in namespace.upgrade(repaired)
    assert strategy(namespace) == "RollingUpdate"


def test_pods_without_their_statefulset_are_checked_too(namespace):
    namespace.upgrade(THREE)
    namespace.set_pod(0, is_ready=False)
    namespace.delete("StatefulSet", NAME)
    assert_refused(namespace, THREE, f"{NAME}-0 is not ready")


def test_begun_upgrade_is_completed_after_all_pods_were_stopped(namespace):
    namespace.upgrade(THREE)
    namespace.set_pod(2, is_ready=False)
    namespace.delete("StatefulSet", NAME)
    for number in range(3):
        namespace.delete("Pod", f"{NAME}-{number}")
    namespace.upgrade({**THREE, "image": {**THREE["image"], "tag": "new"}})
    spec = namespace.get("StatefulSet", NAME)["spec"]
    assert spec["replicas"] == 3
    assert spec["template"]["spec"]["containers"][0]["image"] == "bleepstore:new"


def test_single_server_that_is_down_can_be_upgraded(namespace):
    namespace.upgrade(MINIMAL)
    namespace.set_pod(0, is_ready=False)
    assert "REVISION: 2" in namespace.upgrade({**MINIMAL, "buckets": ["new"]})
