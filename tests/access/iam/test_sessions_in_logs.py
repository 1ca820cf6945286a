"""Logs, events and ``admin requests`` name the user and the session, and contain no credentials."""

import json
import re
from dataclasses import replace
from urllib.parse import quote, unquote, urlencode

import httpx
import pytest
from bleepstore.cli.main import main
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.support.accounts import Account
from tests.support.emulators.faulty_http import Faults, listening
from tests.support.iam_policies import allow, policy
from tests.support.query_calls import KeyPair, add_access_key, outcome
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire

ADMIN = Account("root", "secret-of-the-first-account")
"""The default keys would not do, because they are public and appear in the banner."""
FORMATS = ("aws", "minio")
CHOSEN_SECRET = "chosen/secret+of-alice"


class Scene:
    """The user ``alice``, and the bucket ``lake`` with an access log and a target for each format."""

    def __init__(self, server, connect, consumer, http):
        self.server = server
        self.connect = connect
        self.consumer = consumer
        self.http = http
        self.admin("PUT", "log-level", b'{"level": "debug"}')
        self.s3 = self.client("s3", ADMIN)
        iam = self.client("iam", ADMIN)
        for bucket in ("lake", "logs"):
            self.s3.create_bucket(Bucket=bucket)
        logging = {"LoggingEnabled": {"TargetBucket": "logs", "TargetPrefix": ""}}
        self.s3.put_bucket_logging(Bucket="lake", BucketLoggingStatus=logging)
        rules = [
            {"QueueArn": f"arn:bleepstore:sqs::{name}:webhook", "Events": ["s3:ObjectCreated:*"]}
            | {"Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": f"{name}/"}]}}}
            for name in FORMATS
        ]
        configuration = {"QueueConfigurations": rules}
        self.s3.put_bucket_notification_configuration(Bucket="lake", NotificationConfiguration=configuration)
        self.user = iam.create_user(UserName="alice")["User"]
        rights = policy(allow("s3:*", *(f"lake/{name}/*" for name in FORMATS)))
        iam.put_user_policy(UserName="alice", PolicyName="rights", PolicyDocument=rights)
        self.alice = add_access_key(server.url, ADMIN, UserName="alice")

    def client(self, service, pair, **config):
        return self.connect(service, pair, self.server.url, **config)

    def admin(self, method, path, body=b""):
        reply = Wire(self.server, ADMIN).ask(method, f"/_bleepstore/v1/{path}", body)
        assert reply.status == 200, reply
        return json.loads(reply.body)

    def session(self, parent, call="assume_role", **parameters):
        keys = getattr(self.client("sts", parent), call)(**parameters)["Credentials"]
        return KeyPair("", keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])

    def access_log(self):
        keys = [entry["Key"] for entry in self.s3.list_objects_v2(Bucket="logs").get("Contents", ())]
        return "".join(self.s3.get_object(Bucket="logs", Key=key)["Body"].read().decode() for key in keys)

    def outputs(self):
        """All texts that the server writes about requests, by their name."""
        return {
            "log": self.server.log.read_text(),
            "access log": self.access_log(),
            "events": "\n".join(request.body.decode() for request in list(self.consumer.seen)),
            "requests": "\n".join(map(json.dumps, self.admin("GET", "requests?after=")["requests"])),
        }

    def put(self, pair, folder):
        """Write an object, and return the id of the request."""
        self.admin("GET", "requests")  # all requests are recorded after a poll
        reply = self.client("s3", pair).put_object(Bucket="lake", Key=f"{folder}/k")
        return reply["ResponseMetadata"]["RequestId"]

    def lines(self, request):
        """Wait for the line about a request in each output."""
        wait_for(lambda: all(request in text for text in self.outputs().values()), "line in each output")
        return {name: re.findall(f"(?m)^.*{request}.*$", text)[0] for name, text in self.outputs().items()}


@pytest.fixture(scope="module")
def scene(tmp_path_factory, connect):
    consumer = Faults(lambda _: (200, {}, b""))
    with listening(consumer), httpx.Client(trust_env=False, timeout=60) as http:
        targets = {name: {"type": "webhook", "url": consumer.endpoint, "format": name} for name in FORMATS}
        settings = {
            "server": {"access_log": "all"},
            "auth": {"legacy_sigv2": "all"},
            "bucket_logging": {"interval": "200ms"},
            "notifications": {"targets": targets},
        }
        server = ServerProcess(tmp_path_factory.mktemp("logs"), accounts=[ADMIN], settings=settings)
        try:
            yield Scene(server.start(), connect, consumer, http)
        finally:
            server.kill()


def role(name):
    """The client chooses a role with the name of another user."""
    return {"RoleArn": "arn:aws:iam::123456789012:role/admin", "RoleSessionName": name}


@pytest.mark.parametrize("format", FORMATS)
def test_outputs_name_the_user_and_the_session(scene, format):
    alice = scene.alice
    plain = scene.session(scene.alice, "get_session_token")
    sessions = {
        "job-1": scene.session(alice, **role("job-1")),
        None: alice,
        plain.access_key: plain,
        "visitor": scene.session(alice, "get_federation_token", Name="visitor", Policy=policy(allow("*"))),
    }
    for name, request_id in {name: scene.put(pair, format) for name, pair in sessions.items()}.items():
        lines = scene.lines(request_id)
        suffix = f":{name}" if name else ""
        assert ' user="alice" ' in lines["log"]
        assert re.findall(' session="(.*?)"', lines["log"]) == ([name] if name else [])
        request = json.loads(lines["requests"])
        assert request["user"] == "alice"
        assert request["session"] == name
        assert lines["access log"].split()[5] == scene.user["Arn"] + suffix
        caller = scene.user["UserId"] if format == "aws" else alice.access_key
        assert json.loads(lines["events"])["Records"][0]["userIdentity"] == {"principalId": caller + suffix}


def test_outputs_name_the_account_of_a_session(scene, capsys, monkeypatch):
    lines = scene.lines(scene.put(scene.session(ADMIN, **role("job-2")), "aws"))
    caller = f"{scene.s3.list_buckets()['Owner']['ID']}:job-2"
    assert lines["access log"].split()[5] == caller
    assert json.loads(lines["events"])["Records"][0]["userIdentity"] == {"principalId": caller}
    monkeypatch.setenv("BLEEPSTORE_CONFIG", str(scene.server.directory / "bleepstore.yaml"))
    monkeypatch.setenv("AWS_ENDPOINT_URL", scene.server.url)
    assert main(("admin", "requests", "--bucket", "lake")) == 0
    assert f"lake/aws/k  {json.loads(lines['requests'])['user']} (session job-2)  " in capsys.readouterr().out


def use_s3(scene, pair, version):
    """Send headers, URLs and forms that the policy allows or refuses. Returns the replies."""
    s3 = scene.client("s3", pair, signature_version=version)
    http = scene.http
    replies = []
    for key in ("aws/k", "minio/k", "refused"):
        outcome(s3.put_object, Bucket="lake", Key=key)
        url = s3.generate_presigned_url("put_object", {"Bucket": "lake", "Key": key})
        form = s3.generate_presigned_post("lake", key)
        replies += [http.put(url), http.post(form["url"], data=form["fields"], files={"file": b""})]
    page = f"{scene.server.url}/lake/page"
    replies += [
        http.put(re.sub("(?i)security-token", "Security%2DT%6fken", url)),
        http.put(url.replace("&", "&amp;")),
        http.get(page, headers={"referer": url}),
        http.get(page, params={"next": url}),
    ]
    if pair.token:  # the policy of the form has the token of another session
        other = scene.session(scene.alice, "get_session_token").token
        form = s3.generate_presigned_post("lake", "aws/k", Conditions=[{"x-amz-security-token": other}])
        replies.append(http.post(form["url"], data=form["fields"], files={"file": b""}))
        assert other not in replies[-1].text
    return replies


def use_query(scene, pair, service, **parameters):
    """Call IAM or STS with the parameters in the query."""
    request = AWSRequest("POST", f"{scene.server.url}/?{urlencode(parameters, quote_via=quote)}")
    credentials = Credentials(pair.access_key, pair.secret_key, pair.token)
    SigV4Auth(credentials, service, "us-east-1").add_auth(request)
    return scene.http.post(request.url, headers=dict(request.headers))


def test_no_output_contains_a_secret_key_or_a_token(scene):
    url = scene.server.url
    alice = scene.alice
    new_key = {"UserName": "alice", "AccessKeyId": "alice-app", "SecretAccessKey": CHOSEN_SECRET}
    chosen = add_access_key(url, ADMIN, **new_key)
    assert outcome(add_access_key, url, ADMIN, **new_key)
    session = scene.session(chosen, **role("job-3"))
    accepted = [alice, chosen, session]
    refused = [
        replace(session, secret_key=alice.secret_key),
        replace(session, token=session.token[:-4]),
        replace(alice, token=session.token),
    ]
    swapped = scene.client("s3", KeyPair("", alice.secret_key, alice.access_key))
    assert outcome(swapped.put_object, Bucket="lake", Key="aws/k")
    secrets = {ADMIN.secret_key, session.token[:-4], *(pair.secret_key for pair in accepted)}
    errors = []
    for pair in accepted + refused:
        for version in ("s3v4", "s3"):
            replies = use_s3(scene, pair, version)
            assert [reply.is_success for reply in replies[:6]] == [pair in accepted] * 4 + [False] * 2
            errors += replies
        issued = use_query(scene, pair, "sts", Action="AssumeRole", Version="2011-06-15")
        assert issued.is_success is (pair in (alice, chosen))
        secrets.update(re.findall("<(?:SecretAccessKey|SessionToken)>(.*?)<", issued.text))
        use_query(scene, pair, "iam", Action="AddAccessKey", **new_key)
    for request_id in [scene.put(alice, format) for format in FORMATS]:
        scene.lines(request_id)
    outputs = scene.outputs() | {"metrics": scene.http.get(f"{url}/_bleepstore/metrics").text}
    assert "bleepstore_requests_total" in outputs["metrics"]
    assert "Policy Condition failed" in outputs["log"]
    for name, text in (outputs | {"errors": "\n".join(reply.text for reply in errors)}).items():
        lines = unquote(unquote(text)).splitlines()
        assert [line for line in lines if any(secret in line for secret in secrets)] == [], name
    for name, text in outputs.items():  # the beginning of a token, also of a shortened one
        assert session.token[:40] not in unquote(text), name
