"""While one account sends the most costly input of a kind, another account's requests do not wait long.

A new loop over input that clients control gets a row in ``CASES``: a function with ``@case``.
"""

import base64
import hashlib
import json
import uuid
from contextlib import ExitStack
from urllib.parse import urlencode

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from tests.support.accounts import FIRST, SECOND
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Unsigned, Wire
from tests.support.wire.sigv4_by_hand import UNSIGNED

pytestmark = pytest.mark.full

MIB = 1024 * 1024
CASES = []
FORM = "multipart/form-data; boundary=b"
FILE = b'--b\r\nContent-Disposition: form-data; name="file"\r\n\r\n'
KEY = b'--b\r\nContent-Disposition: form-data; name="key"\r\n\r\nkey\r\n'


def case(function):
    CASES.append(function)
    return function


class Sender:
    """The second account with a new bucket."""

    def __init__(self, server):
        self.wire = Wire(server, SECOND)
        self.unsigned = Unsigned(server)
        self.name = f"costly-{uuid.uuid4().hex[:12]}"
        self.arn = f"arn:aws:s3:::{self.name}"
        self.ask(200, "PUT", "", b"")

    def request(self, method, target, body=None, payload=UNSIGNED, *, signed=True, **headers):
        """``target``: what follows the bucket."""
        if body and method in ("PUT", "POST") and "?" in target:
            headers["Content_MD5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
        wire = self.wire if signed else self.unsigned
        target = f"/{self.name}{target}"
        return request_bytes(
            method, target, wire.signed(method, target, body, payload, **headers).headers, body or b""
        )

    def ask(self, status, *arguments, times=1, **options):
        self.send(status, [self.request(*arguments, **options)] * times)

    def send(self, status, requests):
        """Send all requests at once, each on its own connection."""
        with ExitStack() as stack:
            connections = [stack.enter_context(self.wire.connect()) for _ in requests]
            for connection, request in zip(connections, requests, strict=True):
                connection.send(request)
            for connection in connections:
                reply = connection.reply()
                assert reply.status == status, reply.body[:500]

    def call(self, status, service, target, body, account=SECOND, method="POST"):
        """A request to IAM, STS or the admin API."""
        request = AWSRequest(method, f"http://{self.wire.host}{target}", {"Host": self.wire.host}, body)
        SigV4Auth(Credentials(account.access_key, account.secret_key), service, "us-east-1").add_auth(request)
        self.send(
            status, [request_bytes(method, target, {**request.headers, "Content-Length": len(body)}, body)]
        )

    def put_policy(self, *statements, status=204):
        common = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": f"{self.arn}/*"}
        policy = json.dumps({"Statement": [common | one for one in statements]}, separators=(",", ":"))
        self.ask(status, "PUT", "?policy", policy.encode())


def xml(name, *content):
    return f"<{name}>{''.join(content)}</{name}>"


def deletion(keys):
    return xml("Delete", *(xml("Object", xml("Key", key)) for key in keys)).encode()


def tags(count, name="Tag"):
    return "".join(xml(name, xml("Key", f"k{number}"), xml("Value", "v")) for number in range(count))


# --- forms, queries and headers ---------------------------------------------------------------------


@case
def iam_form_of_separators(sender):
    sender.call(400, "iam", "/", b"&" * 260_000)


@case
def sts_form_of_escapes(sender):
    sender.call(200, "sts", "/", b"Action=GetCallerIdentity&a=" + b"%a" * 130_000)


@case
def admin_call_with_separators_and_nested_json(sender):
    sender.call(400, "s3", "/_bleepstore/v1/server?" + "&" * 30_000, b"", method="GET")
    sender.call(400, "s3", f"/_bleepstore/v1/buckets/{sender.name}/undo", b"[" + b"[[]]," * 13_000)


@case
def query_of_escapes(sender):
    sender.ask(200, "GET", "?" + "&".join(f"p{number}={'%20' * 38}" for number in range(250)))


@case
def headers_with_long_lists(sender):
    sender.ask(200, "PUT", "/key", b"x")
    sender.ask(400, "PUT", "/key", b"x", x_amz_tagging="&".join(f"{number:x}=" for number in range(6000)))
    sender.ask(412, "GET", "/key", If_Match='"a",' * 7000)
    sender.ask(200, "GET", "/key", Range="bytes=" + "0-0," * 7000 + "0-0")
    sender.ask(400, "PUT", "/key", b"x", x_amz_grant_read="id=a," * 6000 + "id=a")


@case
def post_form_of_line_ends(sender):
    sender.ask(400, "POST", "", b"--b\r\n" + b"\r\n" * MIB, signed=False, Content_Type=FORM)
    sender.ask(400, "POST", "", b"\r\n" * MIB, signed=False, Content_Type=FORM)


@case
def post_form_with_file_of_near_boundaries(sender):
    sender.put_policy({})
    body = KEY + FILE + b"\r\n--bx\r\n--\r" * 170_000 + b"\r\n--b--\r\n"
    sender.ask(204, "POST", "", body, times=3, signed=False, Content_Type=FORM)


@case
def post_form_with_text_after_its_end(sender):
    sender.put_policy({})
    body = KEY + FILE + b"x\r\n--b--" + b"\r\n" * MIB
    sender.ask(204, "POST", "", body, signed=False, Content_Type=FORM)


@case
def post_form_that_repeats_its_file_name(sender):
    tagging = b"<Tagging>%b</Tagging>" % (b"${filename}" * 1400)
    field = b'--b\r\nContent-Disposition: form-data; name="tagging"\r\n\r\n%b\r\n' % tagging
    file = FILE.replace(b'"file"', b'"file"; filename="%b"' % (b"&#65;" * 800))
    sender.ask(400, "POST", "", KEY + field + file + b"x\r\n--b--\r\n", signed=False, Content_Type=FORM)


@case
def post_form_with_many_parameters(sender):
    sender.ask(400, "POST", "", b"x", signed=False, Content_Type=FORM + ';a="' + ";" * 30_000)
    sender.ask(400, "POST", "", b"x", signed=False, Content_Type=FORM + ";" * 30_000)


# --- framing ----------------------------------------------------------------------------------------


def streaming(sender, status, body, length, times=1):
    scheme = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
    sender.ask(status, "PUT", "/key", body, scheme, times=times, x_amz_decoded_content_length=str(length))


@case
def aws_chunks_of_one_byte(sender):
    streaming(sender, 200, b"1\r\nx\r\n" * 9000 + b"0\r\n\r\n", 9000, times=5)


@case
def http_chunks_of_one_byte(sender):
    body = b"1\r\n \r\n" * 250_000 + b"0\r\n\r\n"
    request = sender.request("PUT", "?tagging", Transfer_Encoding="chunked")
    sender.send(400, [request + body] * 2)


@case
def pipelined_requests(sender):
    sender.send(403, [f"GET /{sender.name} HTTP/1.1\r\nHost: a\r\n\r\n".encode() * 3000] * 10)


# --- documents --------------------------------------------------------------------------------------


@case
def many_long_xml_documents_at_once(sender):
    body = xml("Delete", "<Object><Key/></Object>" * 1001)
    sender.ask(400, "POST", "?delete", body.encode(), times=70)


@case
def xml_of_five_megabytes(sender):
    sender.ask(200, "POST", "?delete", deletion(["&lt;" * MIB]))


@case
def completion_with_all_parts(sender):
    reply = sender.wire.ask("POST", f"/{sender.name}/key?uploads")
    upload = reply.body.partition(b"<UploadId>")[2].partition(b"<")[0].decode()
    parts = (xml("Part", xml("PartNumber", str(n)), xml("ETag", "a" * 32)) for n in range(1, 10_001))
    sender.ask(400, "POST", f"/key?uploadId={upload}", xml("CompleteMultipartUpload", *parts).encode())


@case
def bucket_creation_with_many_tags(sender):
    sender.ask(400, "PUT", "-new", xml("CreateBucketConfiguration", xml("Tags", tags(6000))).encode())


@case
def lifecycle_with_most_rules(sender):
    rest = xml("Filter", xml("And", tags(3))) + xml("Status", "Enabled") + xml("Expiration", xml("Days", "1"))
    rules = [xml("Rule", xml("ID", f"{sender.name}{number}"), rest) for number in range(1000)]
    sender.ask(200, "PUT", "?lifecycle", xml("LifecycleConfiguration", *rules).encode())
    sender.ask(200, "PUT", "/key", b"x", x_amz_tagging="k0=v&k1=v&k2=v")


@case
def cors_with_most_patterns(sender):
    patterns = "".join(xml("AllowedHeader", f"*{number:x}") for number in range(900))
    rule = xml("CORSRule", xml("AllowedMethod", "GET"), xml("AllowedOrigin", "*"), patterns)
    sender.ask(200, "PUT", "?cors", xml("CORSConfiguration", rule, rule).encode())
    names = ",".join(f"{'h' * 100}{number}z383" for number in range(255)) + ",z"
    asked = {"Access_Control_Request_Method": "GET", "Access_Control_Request_Headers": names}
    sender.ask(403, "OPTIONS", "/key", signed=False, Origin="http://a", **asked)


@case
def metrics_with_many_filters_and_long_tags(sender):
    for number in range(40):
        document = xml("MetricsConfiguration", xml("Id", f"m{number}"), xml("Filter", xml("And", tags(10))))
        sender.ask(200, "PUT", f"?metrics&id=m{number}", document.encode())
    sender.ask(403, "GET", "/key", signed=False, x_amz_tagging="a&" * 15_000)
    assert sender.unsigned.ask("GET", "/_bleepstore/metrics").status == 200  # counts the request


# --- policies ---------------------------------------------------------------------------------------


@case
def policy_with_many_resources(sender):
    sender.put_policy({"Resource": [f"{sender.arn}/*a?{n}*" for n in range(450)]})
    sender.ask(200, "POST", "?delete", deletion(f"{'a' * 1000}{n}" for n in range(100)))


@case
def policy_with_patterns_for_a_long_header(sender):
    patterns = [f"*{n}?b*" for n in range(1700)]
    sender.put_policy({"Condition": {"StringLike": {"aws:Referer": patterns}}})
    sender.ask(403, "PUT", "/key", b"x", signed=False, Referer="1234567890" * 3000)


@case
def policy_with_literal_patterns_for_a_long_header(sender):
    patterns = [f"*1{n}b*" for n in range(1700)]
    sender.put_policy({"Condition": {"StringLike": {"aws:Referer": patterns}}})
    sender.ask(403, "PUT", "/key", b"x", signed=False, Referer="1" * 30000)


@case
def policy_with_short_pieces_for_a_long_header(sender):
    patterns = [f"{'*a' * 32}*aaaaaaaaaaaa{n}*" for n in range(230)]
    sender.put_policy({"Condition": {"StringLike": {"aws:Referer": patterns}}})
    sender.ask(403, "PUT", "/key", b"x", signed=False, Referer="a" * 30000)


@case
def policy_with_many_values_for_many_tags(sender):
    condition = {"ForAnyValue:StringLike": {"s3:RequestObjectTagKeys": [f"*z{n}" for n in range(2000)]}}
    sender.put_policy({"Action": "s3:PutObject", "Condition": condition})
    header = "&".join(f"{number:x}=" for number in range(3000))
    sender.ask(403, "PUT", "/key", b"x", signed=False, x_amz_tagging=header)


@case
def policy_with_many_networks(sender):
    networks = [f"8.{n // 250}.{n % 250}.1" for n in range(1400)]
    sender.put_policy({"Condition": {"IpAddress": {"aws:SourceIp": networks}}})
    sender.ask(403, "PUT", "/key", b"x", signed=False)


@case
def policy_with_many_actions(sender):
    sender.put_policy({"Action": [f"*{'?' * (n % 9)}*w*e*b*s*" for n in range(1000)], "Resource": sender.arn})
    sender.ask(403, "GET", "", signed=False)
    sender.ask(200, "GET", "?policyStatus", times=3)


@case
def policy_with_many_values_for_a_long_header(sender):
    values = {"StringEqualsIgnoreCase": "a", "Bool": "true", "DateEquals": "1", "IpAddress": "::1"}
    for operator, value in values.items():
        sender.put_policy({"Condition": {operator: {"aws:Referer": [value] * 2400}}})
        sender.ask(403, "PUT", "/key", b"x", signed=False, Referer="\u00c4" * 15000)


def simulate(sender, status, policies, resources, **more):
    form = {"Action": "SimulateCustomPolicy", "ActionNames.member.1": "s3:GetObject", **more}
    for number, statement in enumerate(policies, 1):
        policy = {"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"} | statement]}
        form[f"PolicyInputList.member.{number}"] = json.dumps(policy, separators=(",", ":"))
    form |= {f"ResourceArns.member.{number}": one for number, one in enumerate(resources, 1)}
    sender.call(status, "iam", "/", urlencode(form, safe='*?:,"[]{}/').encode(), FIRST)


@case
def simulation_of_long_policy_and_long_resource(sender):
    for status, patterns, length in ((400, 12_000, 2000), (400, 3000, 100_000), (200, 3000, 2000)):
        statement = {"Resource": [f"arn:::::*1{n}b*" for n in range(patterns)]}
        simulate(sender, status, [statement], ["arn:::::" + "1" * length])


# --- listings and deletions -------------------------------------------------------------------------


@case
def many_listings_of_delete_markers(sender):
    sender.ask(200, "PUT", "?versioning", xml("VersioningConfiguration", xml("Status", "Enabled")).encode())
    sender.ask(
        200,
        "POST",
        "?delete",
        deletion(f"{number}/{'<' * 50}".replace("<", "&lt;") for number in range(1000)),
    )
    sender.ask(200, "GET", "?list-type=2&delimiter=/")
    sender.ask(200, "GET", "?versions", times=30)


@case
def many_deletions_at_once(sender):
    sender.ask(200, "POST", "?delete", deletion(map(str, range(100))), times=80)


@pytest.mark.parametrize("send", CASES)
def test_costly_input_does_not_hold_up_another_account(server, bystander, send):
    bystander.check(lambda: send(Sender(server)))
