"""The objects that values give, and the errors for invalid values."""

from __future__ import annotations

import json
import re
import subprocess

import bleepstore
import pytest
import yaml

from tests.release.helm.helm_chart import (
    CHART,
    FULL,
    MINIMAL,
    NAME,
    ROOT,
    TOOLS,
    HelmFailed,
    helm,
    pod_template,
    render,
)

pytestmark = pytest.mark.system

VALIDATE_SERVICE_MONITOR = """
import { ServiceMonitor }
    from "@kubernetes-models/prometheus-operator/monitoring.coreos.com/v1/ServiceMonitor";
new ServiceMonitor(JSON.parse(process.argv[1])).validate();
"""
INVALID = [
    ({"image": {}}, "image.repository: is required"),
    ({"existingSecret": ""}, "existingSecret: is required"),
    ({"replicas": 2}, "replicas: a cluster of 2"),
    ({"rollout": "force"}, "/rollout"),
    ({"replicas": 0}, "/replicas"),
    ({"zones": ["a"]}, "zones: applies only to a cluster"),
    ({"replicas": 3, "weights": [1, 2]}, "weights: has 2 entries, but replicas is 3"),
    ({"replicas": 3, "weights": [1, 0, 1]}, "/weights/1"),
    ({"replicas": 3, "zones": ["a", "b", "c d"]}, "/zones/2"),
    ({"replicas": 3, "zones": ["a", "b", "c"], "zoneLabel": "zone"}, "cannot be used with zoneLabel"),
    ({"config": {"cluster": {"zone": "a"}}}, "use zones or zoneLabel"),
    ({"fullnameOverride": "other"}, "fullnameOverride"),
    ({"persistence": {"enabled": False}}, "persistence.enabled: cannot be false"),
    ({"persistence": {"existingClaim": "export"}}, f"create the claim with the name data-{NAME}-0"),
    ({"persistence": {"size": "100GB"}}, "/persistence/size"),
    ({"extraVolumeMounts": [{"name": "a", "mountPath": "/data/objects"}]}, "would hide the store's data"),
    ({"extraVolumes": [{"name": "data", "emptyDir": {}}]}, "the chart already has a volume named data"),
    ({"config": {"storage": {"local": {"root_dir": "/tmp"}}}}, "config.storage.local.root_dir: is set by"),
    ({"config": {"console": {"enabled": False}}}, "use console.enabled"),
    ({"env": [{"name": "BLEEPSTORE_METADATA_ENGINE", "value": "raft"}]}, "use replicas"),
    ({"users": [{"access_key": "app", "secret_key": "a-secret"}]}, "users[0]: the secret key of app must be"),
    (
        {"users": [{"access_key": "a", "secret": {"key": "a"}, "keys": [{"access_key": "b"}]}]},
        "key of b must",
    ),
    ({"buckets": ["a", {"b": {"policy": "b.json"}}]}, "buckets[1].b.policy: the pods do not have the file"),
    ({"users": ["app:a-secret:read-only"]}, "/users/0"),
    (
        {"config": {"auth": {"users": [{"secret_key": "a-secret"}]}}},
        "config.auth.users.0.secret_key: a secret",
    ),
    ({"config": {"notifications": {"targets": {"a": {"url": "amqp://u:a-secret@b"}}}}}, "a.url: a secret"),
    ({"secrets": {"rootKey": {"name": "keys"}}}, "secrets.rootKey.key: is required"),
    ({"backup": {"to": "/mnt/backup"}}, "backup.to: expected s3://"),
    ({"backup": {"to": "s3://u:a-secret@b/c"}}, "credentials in backup.endpoint and"),
    ({"backup": {"to": "s3://b", "endpoint": "http://u:a-secret@b"}}, "backup.endpoint: expected"),
    ({"backup": {"to": "file:///tmp/backup"}}, "lost with the pod"),
    ({"backup": {"credentialsSecret": "offsite"}}, "backup.credentialsSecret: has no effect"),
    ({"config": {"backup": {"to": "s3://b"}}}, "use backup.to"),
    ({"service": {"name": f"{NAME}-nodes"}}, "the chart already has a Service"),
    ({"ingress": {"s3": {"host": "a.example"}, "console": {"host": "a.example"}}}, "must differ"),
]


@pytest.fixture(scope="module")
def full():
    return render(FULL)


@pytest.mark.full
@pytest.mark.parametrize("values", [None, MINIMAL, FULL], ids=["default", "minimal", "full"])
def test_lint_finds_nothing(values):
    assert "0 chart(s) failed" in helm("lint", "--strict", CHART, values=values)


def test_chart_has_the_version_of_the_server():
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["appVersion"] == bleepstore.__version__
    assert chart["version"].replace("-", "") == bleepstore.__version__  # SemVer writes 0.4.0-rc1


@pytest.mark.full
@pytest.mark.parametrize(("values", "message"), INVALID, ids=[message for _, message in INVALID])
def test_invalid_value_is_refused_with_its_name(values, message):
    with pytest.raises(HelmFailed, match=re.escape(message)) as failure:
        render({**MINIMAL, **values})
    assert "a-secret" not in str(failure.value)


def test_long_release_name_is_refused_and_not_cut():
    with pytest.raises(HelmFailed, match="at most 52"):
        render(MINIMAL, release="a" * 42)


@pytest.mark.full
def test_chart_creates_no_secret_claim_or_job_and_nothing_random(full):
    kinds = {document["kind"] for document in full.values()}
    assert kinds == {
        "ConfigMap",
        "Ingress",
        "PodDisruptionBudget",
        "Service",
        "ServiceMonitor",
        "StatefulSet",
    }
    assert render(FULL) == full


@pytest.mark.full
def test_changed_configuration_replaces_the_pods_and_other_service_name_does_not(full):
    assert pod_template(render({**FULL, "buckets": ["other"]})) != pod_template(full)
    assert pod_template(render({**FULL, "service": {"name": "s3"}})) == pod_template(full)


@pytest.mark.full
@pytest.mark.parametrize(
    "options", ["public-read", None, {"policy": '{"Statement": []}\n'}, {"policy": "/policies/b.json"}]
)
def test_bucket_entry_reaches_the_configuration_unchanged(options):
    objects = render({**MINIMAL, "buckets": [{"b": options}]})
    assert yaml.safe_load(objects[f"ConfigMap/{NAME}"]["data"]["bleepstore.yaml"])["buckets"] == [
        {"b": options}
    ]


def test_cluster_starts_together_on_different_machines_and_loses_one_node_at_a_time(full):
    spec = full[f"StatefulSet/{NAME}"]["spec"]
    pod = pod_template(full)
    assert spec["podManagementPolicy"] == "Parallel"
    assert spec["updateStrategy"] == {"type": "RollingUpdate"}
    (term,) = pod["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert term["topologyKey"] == "kubernetes.io/hostname"
    budget = full[f"PodDisruptionBudget/{NAME}"]["spec"]
    assert budget["maxUnavailable"] == 1
    for selector in (term["labelSelector"], budget["selector"]):
        assert selector["matchLabels"].items() <= pod["metadata"]["labels"].items()


@pytest.mark.full
def test_backup_values_are_merged_with_config_and_other_variables():
    backup = {"to": "az://offsite", "endpoint": "https://blobs.example", "credentialsSecret": "offsite"}
    own = {"configMapRef": {"name": "own"}}
    config = {"backup": {"include_keys": False, "azure": {"account": "team"}}}
    objects = render({**MINIMAL, "backup": backup, "config": config, "envFrom": [own]})
    assert yaml.safe_load(objects[f"ConfigMap/{NAME}"]["data"]["bleepstore.yaml"])["backup"] == {
        "to": "az://offsite",
        "every": "1h",
        "keep": "30d",
        "include_keys": False,
        "azure": {"account": "team", "endpoint": "https://blobs.example"},
    }
    (container,) = pod_template(objects)["spec"]["containers"]
    assert container["envFrom"] == [own, {"secretRef": {"name": "offsite"}}]


@pytest.mark.full
def test_time_of_day_replaces_the_default_interval():
    objects = render({**MINIMAL, "backup": {"to": "s3://offsite", "at": "23:30"}})
    section = yaml.safe_load(objects[f"ConfigMap/{NAME}"]["data"]["bleepstore.yaml"])["backup"]
    assert section == {"to": "s3://offsite", "at": "23:30", "keep": "30d"}


@pytest.mark.full
def test_values_of_an_earlier_chart_give_the_same_pods():
    earlier = {**MINIMAL, "backup": None, "secrets": {"backupKey": None}}
    assert render(earlier) == render(MINIMAL)
    assert "backup" not in json.dumps(render(earlier)).lower()


@pytest.mark.full
def test_changed_zones_replace_the_pods():
    first, second = (render({**MINIMAL, "replicas": 3, "zones": list(zones)}) for zones in ("abc", "abd"))
    assert pod_template(first) != pod_template(second)


def test_zone_label_becomes_the_zone_and_spreads_the_pods():
    label = "topology.kubernetes.io/zone"
    pod = pod_template(render({**MINIMAL, "replicas": 3, "zoneLabel": label}))
    source = {"fieldRef": {"fieldPath": f"metadata.labels['{label}']"}}
    assert {"name": "BLEEPSTORE_CLUSTER_ZONE", "valueFrom": source} in pod["spec"]["containers"][0]["env"]
    (spread,) = pod["spec"]["topologySpreadConstraints"]
    assert spread["topologyKey"] == label
    assert spread["labelSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()


def test_pod_keeps_modes_of_files_and_gets_no_variables_of_services(full):
    spec = pod_template(full)["spec"]
    assert spec["securityContext"]["fsGroupChangePolicy"] == "OnRootMismatch"
    assert spec["containers"][0]["securityContext"]["readOnlyRootFilesystem"] is True
    assert spec["enableServiceLinks"] is False


def test_claims_get_no_label_by_which_tools_prune(full):
    spec = full[f"StatefulSet/{NAME}"]["spec"]
    assert spec["volumeClaimTemplates"][0]["metadata"] == {"name": "data"}
    assert set(spec["selector"]["matchLabels"]) == {"bleepstore/store", "bleepstore/mode"}


def test_single_server_has_no_budget_and_its_service_selects_one_pod():
    objects = render(MINIMAL)
    assert f"PodDisruptionBudget/{NAME}" not in objects
    assert f"{NAME}-0" in objects[f"Service/{NAME}"]["spec"]["selector"].values()


def test_ingresses_lead_to_ports_of_services(full):
    routes = {}
    for name in ("s3", "console"):
        for rule in full[f"Ingress/{NAME}-{name}"]["spec"]["rules"]:
            backend = rule["http"]["paths"][0]["backend"]["service"]
            ports = {
                port["name"]: port["port"] for port in full[f"Service/{backend['name']}"]["spec"]["ports"]
            }
            routes[rule["host"]] = f"{backend['name']}:{ports[backend['port']['name']]}"
    assert routes == {
        "s3.example.com": "minio:9000",
        "*.s3.example.com": "minio:9000",
        "console.example.com": f"{NAME}-console:9001",
    }


def test_certificate_makes_probes_and_scrapes_use_https():
    objects = render({**FULL, "config": {"server": {"tls": {"certificate": "/tls/a", "key": "/tls/b"}}}})
    (container,) = pod_template(objects)["spec"]["containers"]
    assert {value["httpGet"]["scheme"] for name, value in container.items() if "Probe" in name} == {"HTTPS"}
    assert objects[f"ServiceMonitor/{NAME}"]["spec"]["endpoints"][0]["scheme"] == "https"
    assert backend_protocols(objects) == ["HTTPS", "HTTPS"]


@pytest.mark.parametrize(
    ("values", "path"),
    [
        ({"replicas": 3}, "ready?files=true"),
        pytest.param({"replicas": 3, "waitForFiles": False}, "live", marks=pytest.mark.full),
        pytest.param({"replicas": 1}, "live", marks=pytest.mark.full),
    ],
)
def test_only_the_startup_probe_of_a_cluster_waits_for_files(values, path):
    (container,) = pod_template(render({**MINIMAL, **values}))["spec"]["containers"]
    assert container["startupProbe"]["httpGet"]["path"] == f"/_bleepstore/health/{path}"
    assert container["readinessProbe"]["httpGet"]["path"] == "/_bleepstore/health/ready"


def backend_protocols(objects):
    annotations = [objects[f"Ingress/{NAME}-{name}"]["metadata"]["annotations"] for name in ("s3", "console")]
    return [one.get("nginx.ingress.kubernetes.io/backend-protocol") for one in annotations]


def test_backend_protocol_follows_a_variable_and_can_be_replaced(full):
    assert backend_protocols(full) == [None, None]
    own = {
        "host": "s3.example.com",
        "annotations": {"nginx.ingress.kubernetes.io/backend-protocol": "AUTO_HTTP"},
    }
    env = [{"name": "BLEEPSTORE_SERVER_TLS_CERTIFICATE", "value": "/tls/a"}]
    objects = render({**FULL, "env": env, "ingress": {**FULL["ingress"], "s3": own}})
    assert backend_protocols(objects) == ["AUTO_HTTP", "HTTPS"]


def test_null_ids_for_openshift_are_removed_from_the_pod():
    ids = dict.fromkeys(("runAsUser", "runAsGroup", "fsGroup"))
    spec = pod_template(render({**MINIMAL, "podSecurityContext": ids}))["spec"]
    assert spec["securityContext"].keys() == {"runAsNonRoot", "fsGroupChangePolicy", "seccompProfile"}
    assert spec["containers"][0]["securityContext"].keys().isdisjoint(ids)


@pytest.mark.full
def test_service_monitor_matches_the_schema_of_the_operator(full):
    def errors(document):
        command = ["node", "--input-type=module", "--eval", VALIDATE_SERVICE_MONITOR, json.dumps(document)]
        result = subprocess.run(command, cwd=TOOLS, capture_output=True, text=True, check=False)
        return result.stderr if result.returncode else ""

    monitor = full[f"ServiceMonitor/{NAME}"]
    assert errors(monitor) == ""
    assert "interval" in errors(
        {**monitor, "spec": {**monitor["spec"], "endpoints": [{"interval": "often"}]}}
    )


@pytest.mark.full
def test_values_in_the_manual_are_valid():
    blocks = re.findall(
        r"^```yaml\n(.*?)^```", (ROOT / "docs/operate/kubernetes.md").read_text(), re.M | re.S
    )
    assert blocks
    for block in blocks:
        render({**MINIMAL, **json.loads(json.dumps(yaml.safe_load(block), default=str))})
