"""Servers that start with the rendered arguments, variables and files."""

from __future__ import annotations

import json
import os
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from tests.release.helm.helm_chart import FULL, MINIMAL, NAME, SECRETS, render
from tests.release.helm.rendered_pod import Pod
from tests.support.cluster.loopback import loopback_network
from tests.support.notifications import webhook
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

__all__ = ["webhook"]

pytestmark = [pytest.mark.system, pytest.mark.full]

ROOT = tuple(SECRETS["minio"].values())
APP = ("app", SECRETS["store-keys"]["app"])
LARGE = os.urandom(200_000)
"""An object that is a file, and not a part of the metadata."""


@pytest.fixture
def network():
    return loopback_network()


@pytest.fixture
def start(tmp_path, network):
    """Starts the pod with a number. ``hosts`` has the last part of the address of each pod."""
    pods = []

    def start_pod(objects, number, hosts=(1,), code=None):
        addresses = [f"{network}.{host}" for host in hosts]
        pods.append(Pod(objects, tmp_path / f"pod-{number}", addresses[number], addresses, number, code))
        return pods[-1]

    yield start_pod
    stop_all(pods)


def stop_all(pods):
    with ThreadPoolExecutor(len(pods)) as threads:
        list(threads.map(Pod.stop, pods))


def bucket_names(pod):
    return [bucket["Name"] for bucket in pod.s3(*ROOT).list_buckets()["Buckets"]]


def is_configured(pod):
    """Whether the last bucket and the last key exist. A cluster creates them in the background."""
    try:
        pod.s3(*ROOT).get_bucket_policy(Bucket="reports")
        pod.s3("alice-notebook", "secret-of-notebook").list_objects_v2(Bucket="lake")
    except ClientError:
        return False
    return True


def assert_users_have_their_rights(pod):
    pod.s3(*APP).put_object(Bucket="lake", Key="small", Body=b"text")
    for keys in (("alice-laptop", "secret-of-alice"), ("alice-notebook", "secret-of-notebook")):
        alice = pod.s3(*keys)
        assert alice.get_object(Bucket="lake", Key="small")["Body"].read() == b"text"
        alice.put_object(Bucket="reports", Key="alice/report", Body=b"public")
        with pytest.raises(ClientError, match="AccessDenied"):
            alice.put_object(Bucket="reports", Key="bob/report", Body=b"")
    assert pod.get("s3", "/alice/report", host="reports.s3.example.com").text == "public"
    assert (
        pod.get("s3", "/reports/alice/report", host="minio.default.svc.cluster.local:9000").text == "public"
    )
    assert pod.s3("tenant", "secret-of-tenant").list_buckets()["Buckets"] == []
    assert pod.s3(*ROOT).head_object(Bucket="lake", Key="small")["ServerSideEncryption"] == "AES256"


def assert_service_monitor_scrapes(objects, pod):
    monitor = objects[f"ServiceMonitor/{NAME}"]["spec"]
    (service,) = (
        document
        for document in objects.values()
        if document["kind"] == "Service"
        and monitor["selector"]["matchLabels"].items() <= document["metadata"]["labels"].items()
    )
    assert pod.is_selected(service["spec"]["selector"])
    assert service["metadata"]["labels"][monitor["jobLabel"]] == "bleepstore"
    (endpoint,) = monitor["endpoints"]
    (port,) = (entry["targetPort"] for entry in service["spec"]["ports"] if entry["name"] == endpoint["port"])
    scheme = endpoint["authorization"]["type"]
    entry = endpoint["authorization"]["credentials"]
    authorization = f"{scheme} {SECRETS[entry['name']][entry['key']]}"
    host = "10.1.2.3:9000"  # a client of this machine that uses a loopback name needs no token
    assert pod.get(port, endpoint["path"], host=host).is_client_error
    assert (
        "bleepstore_problems" in pod.get(port, endpoint["path"], host=host, authorization=authorization).text
    )


def sites(pod):
    """Zone and weight of the nodes, in the order of their addresses."""
    nodes = json.loads(pod.execute("bleepstore", "cluster", "status", "--json").stdout)["nodes"]
    return [(node["zone"], node["weight"]) for node in sorted(nodes, key=lambda node: node["address"])]


def test_minimal_values_give_a_server_that_writes_only_to_its_volumes(start):
    objects = render(MINIMAL)
    pod = start(objects, 0)
    pod.wait_until_ready()
    assert pod.is_selected(objects[f"Service/{NAME}"]["spec"]["selector"])
    assert pod.is_selected(objects[f"Service/{NAME}-console"]["spec"]["selector"])
    assert pod.get("console", "/").status_code < 400
    for arguments in (("user", "add", "bob"), ("status",)):
        result = pod.execute("bleepstore", *arguments)
        assert result.returncode == 0, result.stdout + result.stderr
    assert pod.stop() == 0
    assert not pod.files_outside_of_volumes()
    assert "WARNING" not in (pod.folder / "log").read_text()


def test_bucket_options_in_the_values_are_applied(start):
    pod = start(render({**FULL, "replicas": 1}), 0)
    pod.wait_until_ready()
    s3 = pod.s3(*ROOT)

    assert s3.get_bucket_versioning(Bucket="uploads")["Status"] == "Enabled"
    (rule,) = s3.get_bucket_lifecycle_configuration(Bucket="uploads")["Rules"]
    assert rule["Expiration"] == {"Days": 7}
    policy = json.loads(s3.get_bucket_policy(Bucket="uploads")["Policy"])
    assert policy == FULL["buckets"][1]["uploads"]["policy"]


def test_notification_in_the_values_reaches_its_webhook(start, webhook):
    target = {"type": "webhook", "url": f"http://127.0.0.1:{webhook.server_port}/"}
    entries = {
        "buckets": [{"uploads": {"notifications": [{"target": "jobs", "events": ["created"]}]}}],
        "config": {"notifications": {"targets": {"jobs": target}}},
        "users": [{"access_key": "app", "secret": {"key": "app"}, "rights": ["read-write"]}],
    }
    pod = start(render({**MINIMAL, **entries}), 0)
    pod.wait_until_ready()

    pod.s3(*APP).put_object(Bucket="uploads", Key="cat.jpg", Body=b"")

    wait_for(lambda: webhook.keys("uploads") == ["cat.jpg"], "the event")


@pytest.mark.ci
def test_removing_the_last_entries_from_the_values_revokes_their_access(start):
    entries = {
        "buckets": [{"images": {"public": "read"}}],
        "users": [{"access_key": "app", "secret": {"key": "app"}, "rights": ["read-write"]}],
        "groups": FULL["groups"],
        "policies": FULL["policies"],
    }
    pod = start(render({**MINIMAL, **entries}), 0)
    pod.wait_until_ready()
    pod.s3(*APP).put_object(Bucket="images", Key="logo", Body=b"")
    assert pod.get("s3", "/images/logo").status_code == 200
    pod.stop()

    pod = start(render(MINIMAL), 0)
    pod.wait_until_ready()

    assert pod.get("s3", "/images/logo").status_code == 403
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        pod.s3(*APP).put_object(Bucket="images", Key="logo", Body=b"")


def test_single_server_becomes_a_cluster_and_keeps_objects_when_pods_are_replaced(start):
    objects = render({**FULL, "replicas": 1})
    single = start(objects, 0)
    single.wait_until_ready()
    assert_users_have_their_rights(single)
    assert_service_monitor_scrapes(objects, single)
    assert single.get("console", "/", host="console.example.com").status_code < 400
    single.s3(*APP).put_object(Bucket="lake", Key="large", Body=LARGE)
    assert single.stop() == 0

    objects = render(FULL)
    pods = [start(objects, number, (2, 3, 4)) for number in range(3)]
    for pod in pods:
        pod.wait_until_ready()
    wait_for(lambda: is_configured(pods[2]), "buckets and users")
    assert pods[2].s3(*APP).get_object(Bucket="lake", Key="large")["Body"].read() == LARGE

    objects = render({**FULL, "buckets": ["added"]})
    hosts = [2, 3, 4]
    for number in (2, 1, 0):
        assert pods[number].stop() == 0
        hosts[number] += 10
        pods[number] = pod = start(objects, number, hosts)
        pod.wait_until_ready()
        pod.s3(*APP).put_object(Bucket="lake", Key=f"after-{number}", Body=b"")
        assert pod.s3(*APP).get_object(Bucket="lake", Key="large")["Body"].read() == LARGE
    wait_for(lambda: bucket_names(pods[0]) == ["added", "lake", "reports", "uploads"], "the new bucket")
    assert all(pod.is_encrypted() for pod in pods)


def test_pods_after_the_first_three_found_no_store(start):
    objects = render({**FULL, "replicas": 6})
    pods = [start(objects, number, range(1, 7)) for number in (3, 4, 5)]
    for pod in pods:
        wait_for(
            lambda pod=pod: "only the pods 0, 1 and 2" in (pod.folder / "log").read_text(), "waiting pod"
        )


def test_new_cluster_forms_and_returns_after_all_pods_got_new_addresses(start):
    objects = render({**FULL, "zones": ["1", "b", "c"], "weights": [1_000_000, 500_000, 500_000]})
    pods = [start(objects, number, (1, 2, 3)) for number in range(3)]
    for pod in pods:
        pod.wait_until_ready()
    wait_for(lambda: all(map(is_configured, pods)), "buckets and users")
    for pod in pods:
        assert_users_have_their_rights(pod)
        assert_service_monitor_scrapes(objects, pod)
    wait_for(lambda: pods[0].execute("bleepstore", "cluster", "status").returncode == 0, "healthy cluster")
    wait_for(
        lambda: sites(pods[0]) == [("1", 1_000_000), ("b", 500_000), ("c", 500_000)], "zones and weights"
    )
    stop_all(pods)
    assert not any(pod.files_outside_of_volumes() for pod in pods)

    pods = [start(objects, number, (4, 5, 6)) for number in range(3)]
    for pod in pods:
        pod.wait_until_ready()
    pods[0].s3(*APP).copy_object(Bucket="lake", Key="copy", CopySource="lake/small")
    assert all(pod.is_encrypted() for pod in pods)


def test_cluster_secret_is_changed_while_the_statefulset_has_no_pods(start, monkeypatch):
    objects = render(FULL)
    pods = [start(objects, number, (1, 2, 3)) for number in range(3)]
    for pod in pods:
        pod.wait_until_ready()
    wait_for(lambda: all(map(is_configured, pods)), "buckets and users")
    pods[0].s3(*APP).put_object(Bucket="lake", Key="large", Body=LARGE)

    stop_all(pods)
    monkeypatch.setitem(SECRETS["store-keys"], "clusterSecret", "the-new-secret")
    pods = [start(objects, number, (4, 5, 6)) for number in range(3)]

    for pod in pods:
        pod.wait_until_ready()
    wait_for(lambda: pods[0].execute("bleepstore", "cluster", "status").returncode == 0, "healthy cluster")
    for pod in pods:
        assert_users_have_their_rights(pod)
        assert pod.s3(*APP).get_object(Bucket="lake", Key="large")["Body"].read() == LARGE
        assert pod.is_encrypted()


def test_upgraded_release_replaces_a_pod_and_is_encrypted_in_one_step(start, tmp_path, monkeypatch):
    def with_settings(**cluster):
        return render({**MINIMAL, "replicas": 3, "config": {"server": {"workers": 1}, "cluster": cluster}})

    root = (SECRETS["store-keys"]["rootUser"], SECRETS["store-keys"]["rootPassword"])
    objects = with_settings()
    hosts = [1, 2, 3]
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    pods = [start(objects, number, hosts, code) for number in range(3)]
    for pod in pods:
        pod.wait_until_ready()
    pods[0].s3(*root).create_bucket(Bucket="lake")
    pods[0].s3(*root).put_object(Bucket="lake", Key="large", Body=LARGE)

    for number in (2, 1, 0):
        assert pods[number].stop() == 0
        hosts[number] += 10
        pods[number] = start(objects, number, hosts)
        pods[number].wait_until_ready()
    wait_for(lambda: pods[0].execute("bleepstore", "cluster", "finish-upgrade").returncode == 0, "the level")
    wait_for(
        lambda: "is not encrypted" in pods[0].execute("bleepstore", "cluster", "status").stdout, "problem"
    )

    pods[2].stop()
    shutil.rmtree(pods[2].folder / "data")
    empty = start(objects, 2, hosts)
    wait_for(lambda: "cluster.encrypt: false" in (empty.folder / "log").read_text(), "the setting's name")
    empty.stop()
    pods[2] = start(with_settings(encrypt=False), 2, hosts)
    pods[2].wait_until_ready()
    assert not any(pod.is_encrypted() for pod in pods)

    stop_all(pods)
    monkeypatch.setitem(SECRETS["store-keys"], "clusterSecret", "the-new-secret")
    objects = with_settings(encrypt=True)
    pods = [start(objects, number, (4, 5, 6)) for number in range(3)]
    for pod in pods:
        pod.wait_until_ready()
        assert pod.is_encrypted()
        assert pod.s3(*root).get_object(Bucket="lake", Key="large")["Body"].read() == LARGE
    wait_for(lambda: pods[0].execute("bleepstore", "cluster", "status").returncode == 0, "healthy cluster")
    stop_all(pods)
    assert not any(pod.files_outside_of_volumes() for pod in pods)


@pytest.fixture
def offsite(tmp_path):
    server = ServerProcess(tmp_path / "offsite")
    server.start().s3.create_bucket(Bucket="offsite")
    yield server
    server.kill()


@pytest.mark.parametrize("hosts", [(1,), (1, 2, 3)], ids=["single", "cluster"])
def test_backup_values_make_the_pods_back_up_the_store(start, offsite, hosts):
    backup = {"to": "s3://offsite/store", "every": "1s", "endpoint": offsite.url, "region": "us-east-1"}
    objects = render({**FULL, "replicas": len(hosts), "backup": {**backup, "credentialsSecret": "offsite"}})
    pods = [start(objects, number, hosts) for number in range(len(hosts))]
    for pod in pods:
        pod.wait_until_ready()
    wait_for(lambda: is_configured(pods[0]), "buckets and users")
    pods[0].s3(*APP).put_object(Bucket="lake", Key="large", Body=LARGE)
    assert pods[0].execute("bleepstore", "config", "check", "--strict").returncode == 0
    saved = pods[-1].folder / "tmp/exported/lake/large"
    output = []

    def is_saved():
        words = ("export", backup["to"], "/tmp/exported", "--bucket", "lake")
        output.append(pods[-1].execute("bleepstore", *words).stderr)
        return saved.exists()

    wait_for(is_saved, lambda: f"the object in a backup: {output[-1]}")
    assert saved.read_bytes() == LARGE
    stop_all(pods)
    assert not any(pod.files_outside_of_volumes() for pod in pods)


def test_pod_with_lost_volume_exits_until_it_is_restored(start, offsite):
    backup = {"to": "s3://offsite/store", "endpoint": offsite.url, "region": "us-east-1"}
    objects = render({**FULL, "replicas": 1, "backup": {**backup, "credentialsSecret": "offsite"}})
    pod = start(objects, 0)
    pod.wait_until_ready()
    pod.s3(*APP).put_object(Bucket="lake", Key="large", Body=LARGE)
    assert pod.execute("bleepstore", "backup", "/data", "s3://offsite/store").returncode == 0
    pod.stop()
    shutil.rmtree(pod.folder / "data")

    pod = start(objects, 0)
    assert pod.wait_until_exit() == 2
    restore = pod.execute("bleepstore", "restore", "/data")
    assert restore.returncode == 0, restore.stderr

    pod = start(objects, 0)
    pod.wait_until_ready()
    assert pod.s3(*APP).get_object(Bucket="lake", Key="large")["Body"].read() == LARGE
    pod.stop()
    assert not pod.files_outside_of_volumes()
