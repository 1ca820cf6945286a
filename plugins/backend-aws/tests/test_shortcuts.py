"""With its signer and its shortcuts, a client sends the same requests as the SDK alone.

A handler answers all requests, so none is sent.
"""

import io
from types import SimpleNamespace

import pytest
from bleepstore_backend_aws import client, shortcuts, signer
from bleepstore_backend_aws.settings import AwsSettings
from botocore.awsrequest import AWSResponse
from botocore.credentials import Credentials
from botocore.exceptions import NoCredentialsError
from urllib3 import HTTPResponse

ACCESS_POINT = "arn:aws:s3:eu-west-1:123456789012:accesspoint/point"
OUTPOST = "arn:aws:s3-outposts:eu-west-1:123456789012:outpost/op-01234567890123456/accesspoint/point"
MD5 = "kAFQmDzST7DWlj99KOF/cg=="
ONLY_OF_SDK = ("amz-sdk-invocation-id", "amz-sdk-request")


class Recorder:
    """A client with the requests that it would have sent."""

    def __init__(self, *, redirects=False, **settings):
        defaults = {"bucket": "bucket", "region": "us-east-1", "endpoint_url": "https://s3.invalid"}
        self.upstream = client.Upstream(AwsSettings(**defaults | settings), "", str)
        self.client = self.upstream.client
        self.client.meta.events.register("before-send.s3", self._answer)
        self.requests = []
        self._redirects = redirects

    def _answer(self, request, **_):
        headers = {name.lower(): as_text(value) for name, value in request.headers.items()}
        body = request.body.read() if request.body else b""
        self.requests.append(SimpleNamespace(url=request.url, headers=headers, body=body))
        if self._redirects and "/eu-west-1/" not in headers["authorization"]:
            region = {"x-amz-bucket-region": "eu-west-1"}
            return AWSResponse(request.url, 301, region, HTTPResponse(io.BytesIO(), preload_content=False))
        return AWSResponse(request.url, 200, {}, HTTPResponse(io.BytesIO(), preload_content=False))

    def make_calls(self):
        at = self.upstream.at
        self.client.head_object(**at("first"))
        self.client.head_object(**at("second"))
        self.client.get_object(**at("a b+ü%2F//~?&=#"), Range="bytes=1-2", IfMatch='"1"')
        self.client.put_object(**at("key"), Body=b"abc", ContentMD5=MD5, Metadata={"a": "b   c", "a-b": ""})
        self.client.put_object(**at("key"), Body=b"", IfNoneMatch="*")
        self.client.upload_part(**at("key"), UploadId="a+/=", PartNumber=2, Body=b"abc", ContentMD5=MD5)
        self.client.delete_object(**at("key"))
        self.client.list_objects_v2(Bucket=self.upstream.bucket, Prefix="a b/ü", Delimiter="/")


def as_text(value):
    return value.decode() if isinstance(value, bytes) else value


@pytest.mark.parametrize("token", ["", "session token"])
@pytest.mark.parametrize(
    "settings",
    [
        {},
        {"addressing": "virtual"},
        {"redirects": True},
        {"redirects": True, "addressing": "virtual"},
        {"endpoint_url": "http://S3.invalid:80/below"},
        {"endpoint_url": "http://[::1]:1234"},
        {"bucket": ACCESS_POINT},
    ],
    ids=str,
)
def test_requests_are_those_of_the_sdk(settings, token, monkeypatch):
    monkeypatch.setenv("AWS_SESSION_TOKEN", token)
    with monkeypatch.context() as patches:
        patches.setattr(client, "use_signer", lambda _: None)
        patches.setattr(client, "use_shortcuts", lambda _: None)
        plain = Recorder(**settings)
    plain.make_calls()
    timestamps = iter([request.headers["x-amz-date"] for request in plain.requests])
    monkeypatch.setattr(signer, "_timestamp", lambda: next(timestamps))

    fast = Recorder(**settings)
    fast.make_calls()

    assert next(timestamps, None) is None  # the signer has signed all requests
    for request, expected in zip(fast.requests, plain.requests, strict=True):
        for name in ONLY_OF_SDK:
            del expected.headers[name]
        assert request == expected


def test_sdk_signs_for_other_services_than_s3(monkeypatch):
    monkeypatch.delattr(signer, "_timestamp")
    recorder = Recorder(bucket=OUTPOST)
    recorder.client.head_object(**recorder.upstream.at("key"))
    assert "/eu-west-1/s3-outposts/" in recorder.requests[0].headers["authorization"]


def test_each_request_is_signed_with_the_current_credentials():
    recorder = Recorder()
    recorder.client.head_object(**recorder.upstream.at("key"))
    recorder.client._request_signer._credentials = Credentials("renewed", "secret", "token")
    recorder.client.head_object(**recorder.upstream.at("key"))
    assert "Credential=renewed/" in recorder.requests[1].headers["authorization"]
    assert recorder.requests[1].headers["x-amz-security-token"] == "token"


def test_call_without_credentials_sends_nothing():
    recorder = Recorder()
    recorder.client._request_signer._credentials = None
    with pytest.raises(NoCredentialsError):
        recorder.client.head_object(**recorder.upstream.at("key"))
    assert not recorder.requests


def test_second_call_resolves_no_endpoint_and_builds_one_user_agent(monkeypatch):
    recorder = Recorder()
    recorder.client.head_object(**recorder.upstream.at("first"))
    monkeypatch.delattr(recorder.client._ruleset_resolver, "_provider")
    agents = iter(["only one"])
    monkeypatch.setattr(recorder.client._user_agent_creator, "to_string", lambda: next(agents))
    recorder.client.head_object(**recorder.upstream.at("second"))
    assert recorder.requests[1].url == "https://s3.invalid/bucket/second"
    assert recorder.requests[1].headers["user-agent"] == "only one"


def test_rules_of_the_sdk_use_no_argument_except_the_bucket():
    sdk = Recorder().client
    rules = str(sdk._loader.load_service_model("s3", "endpoint-rule-set-1")["rules"])
    model = sdk.meta.service_model
    operations = [model.operation_model(name) for name in model.operation_names]
    arguments = {parameter.name for operation in operations for parameter in operation.context_parameters}
    used = {name for name in arguments if f"'ref', '{name}'" in rules or f"'ref': '{name}'" in rules}
    assert used == {"Bucket"}
    assert not any(operation.operation_context_parameters for operation in operations)


def test_sdk_with_other_private_names_is_left_as_it_is():
    events = Recorder().client.meta.events
    other = SimpleNamespace(meta=SimpleNamespace(events=events), _ruleset_resolver=None)
    shortcuts.use_shortcuts(other)
    assert other._ruleset_resolver is None


def test_sdk_with_other_names_for_signing_keeps_its_signer(monkeypatch):
    monkeypatch.setattr(signer, "auth", SimpleNamespace(AUTH_TYPE_MAPS={}))
    recorder = Recorder()
    recorder.client.head_object(**recorder.upstream.at("key"))
    assert "Signature=" in recorder.requests[0].headers["authorization"]
