"""Buckets as websites, on the host names of ``server.websites``."""

import http.client
import json
import re
from urllib.parse import urlsplit

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

HOST = "www.site.example"
INDEX = {"IndexDocument": {"Suffix": "index.html"}}
PAGES = ("index.html", "404.html", "docs/index.html", "/other.example/index.html", "_bleepstore/health")
ODD = tuple(f"{folder}/index.html" for folder in ("a b", "c+d", "é", "100%", "q?#", "\\x"))
PRIVATE = ("private/index.html", "private/404.html")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    settings = {
        "websites": {HOST: "site", "no.example": "missing", "acl.example": "acl"},
        "access_log": "all",
    }
    server = ServerProcess(
        tmp_path_factory.mktemp("websites"),
        settings={"server": settings, "bucket_logging": {"interval": "1s"}},
    )
    try:
        yield server.start()
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


@pytest.fixture(scope="module")
def s3(server):
    s3 = boto3.session.Session(FIRST.access_key, FIRST.secret_key, region_name=server.region).client(
        "s3", endpoint_url=server.url, config=Config(parameter_validation=False, signature_version="s3v4")
    )
    s3.create_bucket(Bucket="site")
    for key in (*PAGES, *ODD, *PRIVATE):
        s3.put_object(Bucket="site", Key=key, Body=key.encode(), ContentType="text/html")
    for key in ("moved", "private/moved"):
        s3.put_object(Bucket="site", Key=key, Body=b"x", WebsiteRedirectLocation="/docs/")
    read = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject"}
    policy = {"Statement": [{**read, "NotResource": "arn:aws:s3:::site/private/*"}]}
    s3.put_bucket_policy(Bucket="site", Policy=json.dumps(policy))
    return s3


@pytest.fixture
def configure(s3):
    def configure(**website):
        s3.put_bucket_website(Bucket="site", WebsiteConfiguration=website)

    configure(**INDEX, ErrorDocument={"Key": "404.html"})
    return configure


@pytest.fixture
def visit(server, configure):
    def visit(path, method="GET", **headers):
        connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=PATIENCE)
        try:
            sent = {name.replace("_", "-"): text for name, text in {"host": HOST, **headers}.items()}
            connection.request(method, path, headers=sent)
            reply = connection.getresponse()
            return reply.status, reply.headers.get("location") or reply.read().decode(), reply.headers
        finally:
            connection.close()

    return visit


@pytest.mark.parametrize(
    ("path", "status", "result"),
    [
        ("/", 200, "index.html"),
        ("/docs/", 200, "docs/index.html"),
        ("/docs", 302, "/docs/"),
        ("//other.example", 302, "/%2Fother.example/"),
        ("/moved", 301, "/docs/"),
        ("/missing", 404, "404.html"),
        ("/private", 404, "404.html"),
        ("/private/", 403, "404.html"),
        ("/private/moved", 403, "404.html"),
        ("/private/missing", 403, "404.html"),
        ("/?list-type=2", 200, "index.html"),
        ("/?policy", 200, "index.html"),
        ("/index.html?acl&versionId=x&response-content-type=a/b", 200, "index.html"),
        ("/_bleepstore/health", 200, "_bleepstore/health"),
        ("/_bleepstore/v1/info", 404, "404.html"),
        ("/minio/health/live", 404, "404.html"),
    ],
)
def test_path_gets_page_redirect_or_error_document(visit, path, status, result):
    assert visit(path)[:2] == (status, result)
    assert visit(path, "HEAD")[0] == status


@pytest.mark.parametrize("path", ["a%20b", "a+b", "c+d", "c%2Bd", "%C3%A9", "100%25", "q%3F%23", "%5Cx"])
def test_redirect_of_odd_folder_leads_to_its_index(visit, path):
    assert visit(f"/{path}")[:2] == (302, f"/{path}/")
    status, page, _ = visit(f"/{path}/")
    assert status == 200
    assert page in ODD


def test_rules_keep_plus_signs_and_encode_percent_signs(visit, configure):
    configure(**with_rule({"KeyPrefixEquals": "é x/"}, ReplaceKeyPrefixWith="100% ü%2F"))
    for prefix in ("%C3%A9%20x", "%C3%A9+x"):
        assert visit(f"/{prefix}/a+b%2B%3F")[:2] == (301, f"http://{HOST}/100%25%20%C3%BC%2Fa+b%2B%3F")


def test_host_matches_with_any_port_and_case(visit):
    assert visit("/", host="WWW.Site.Example.:8443")[:2] == (200, "index.html")


def test_signatures_are_ignored(visit, s3):
    """Wire trap 187."""
    url = urlsplit(s3.generate_presigned_url("get_object", {"Bucket": "site", "Key": PRIVATE[0]}))
    assert visit(f"/{PRIVATE[0]}?{url.query}")[0] == 403
    assert visit(f"/?{url.query}")[0] == 200
    assert visit("/", authorization="AWS4-HMAC-SHA256 wrong")[0] == 200
    assert visit("/v20180820/jobs", x_amz_account_id="000000000000")[:2] == (404, "404.html")


@pytest.mark.parametrize("method", ["PUT", "POST", "DELETE"])
def test_writes_are_refused(visit, method):
    status, _, headers = visit("/index.html", method)
    assert status == 405
    assert headers["allow"] == "GET, HEAD"


def test_ranges_and_conditions_apply_only_to_requested_object(visit):
    """Wire trap 188."""
    assert visit("/", range="bytes=0-4")[:2] == (206, "index")
    assert visit("/", if_none_match=visit("/")[2]["etag"])[0] == 304
    assert visit("/", range="bytes=99-")[0] == 416
    assert visit("/missing", range="bytes=0-1", if_none_match="*")[:2] == (404, "404.html")
    assert visit("/docs", if_match='"other"')[0] == 302
    assert visit("/moved", range="bytes=99-")[:2] == (301, "/docs/")


def test_private_error_document_is_replaced_by_escaped_page(visit, configure):
    configure(**INDEX, ErrorDocument={"Key": "private/404.html"})
    status, page, headers = visit("/%3Cb%3E")
    assert status == 404
    assert headers["content-type"] == "text/html; charset=utf-8"
    assert "<li>Key: &lt;b&gt;</li>" in page
    assert "private" not in page


def test_missing_bucket_or_configuration_is_404(visit, s3):
    assert "Code: NoSuchBucket" in visit("/", host="no.example")[1]
    s3.delete_bucket_website(Bucket="site")
    status, page, _ = visit("/", accept="text/html", user_agent="Mozilla/5.0")
    assert status == 404
    assert "Code: NoSuchWebsiteConfiguration" in page


def test_private_bucket_shows_only_objects_with_public_acl(visit, s3):
    s3.create_bucket(Bucket="acl", ObjectOwnership="ObjectWriter")
    s3.put_bucket_website(Bucket="acl", WebsiteConfiguration=INDEX)
    s3.put_object(Bucket="acl", Key="index.html", ACL="public-read")
    s3.put_object(Bucket="acl", Key="docs/index.html")
    statuses = [visit(path, host="acl.example")[0] for path in ("/", "/docs", "/docs/", "/missing")]
    assert statuses == [200, 403, 403, 403]


def test_all_requests_are_redirected(visit, configure):
    configure(RedirectAllRequestsTo={"HostName": "new.example", "Protocol": "https"})
    assert visit("/a%20b?c=d")[:2] == (301, "https://new.example/a%20b?c=d")


def test_first_matching_rule_redirects(visit, configure, s3):
    rules = [
        {"Condition": {"KeyPrefixEquals": "old/"}, "Redirect": {"ReplaceKeyPrefixWith": ""}},
        {"Condition": {"KeyPrefixEquals": "o"}, "Redirect": {"ReplaceKeyWith": "x", "Protocol": "https"}},
        {
            "Condition": {"HttpErrorCodeReturnedEquals": "404"},
            "Redirect": {"HostName": "app.example", "ReplaceKeyPrefixWith": "#!/", "HttpRedirectCode": "302"},
        },
    ]
    configure(**INDEX, RoutingRules=rules)
    assert s3.get_bucket_website(Bucket="site")["RoutingRules"] == rules
    assert visit("/old/a%0Ab?c", host=f"{HOST}:81")[:2] == (301, f"http://{HOST}:81/a%0Ab?c")
    assert visit("/old//other.example")[1] == f"http://{HOST}//other.example"
    assert visit("/one", host=f"{HOST}:81")[1] == f"https://{HOST}/x"
    assert visit("/missing")[:2] == (302, "http://app.example/#!/missing")
    assert visit("/")[0] == 200
    assert visit("/private/")[0] == 403


def test_cors_rules_apply(visit, s3):
    rules = [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]
    s3.put_bucket_cors(Bucket="site", CORSConfiguration={"CORSRules": rules})
    origin = {"origin": "https://app.example"}
    replies = [visit(path, **origin) for path in ("/", "/missing", "/moved")]
    replies.append(visit("/", "OPTIONS", **origin, access_control_request_method="GET"))
    assert [headers["access-control-allow-origin"] for _, _, headers in replies] == ["*"] * 4


def test_logs_of_server_and_bucket_have_requested_path(visit, server, s3):
    s3.create_bucket(Bucket="logs")
    target = {"TargetBucket": "logs", "TargetPrefix": ""}
    s3.put_bucket_logging(Bucket="site", BucketLoggingStatus={"LoggingEnabled": target})
    visit("/a+b/", "HEAD")
    visit("/put", "PUT")
    visit("/logged")

    def logs():
        files = s3.list_objects_v2(Bucket="logs").get("Contents", ())
        yield "".join(s3.get_object(Bucket="logs", Key=file["Key"])["Body"].read().decode() for file in files)
        yield server.log.read_text()

    wait_for(lambda: all(re.search("logged.*NoSuchKey", log) for log in logs()))
    assert re.findall(r"WEBSITE\S+ \S+ \S+ \S+", next(logs())) == [
        'WEBSITE.HEAD.OBJECT a%20b/index.html "HEAD /a+b/',
        'WEBSITE.PUT.OBJECT put "PUT /put',
        'WEBSITE.GET.OBJECT logged "GET /logged',
    ]


def with_rule(condition=None, **redirect):
    rule = {"Redirect": redirect} | ({} if condition is None else {"Condition": condition})
    return {**INDEX, "RoutingRules": [rule]}


@pytest.mark.parametrize(
    ("website", "code"),
    [
        ({}, "InvalidArgument"),
        ({"IndexDocument": {"Suffix": "a/b"}}, "InvalidArgument"),
        ({"IndexDocument": {"Suffix": ""}}, "InvalidArgument"),
        ({**INDEX, "ErrorDocument": {"Key": ""}}, "InvalidArgument"),
        ({**INDEX, "RedirectAllRequestsTo": {"HostName": "a"}}, "InvalidArgument"),
        ({"RedirectAllRequestsTo": {"Protocol": "http"}}, "MalformedXML"),
        ({"RedirectAllRequestsTo": {"HostName": "a\nb"}}, "InvalidRequest"),
        (with_rule(), "InvalidRequest"),
        (with_rule(Protocol="ftp"), "InvalidRequest"),
        (with_rule(HttpRedirectCode="300"), "InvalidRequest"),
        (with_rule(ReplaceKeyWith="a", ReplaceKeyPrefixWith="b"), "InvalidRequest"),
        (with_rule({}, HostName="a"), "InvalidRequest"),
        (with_rule({"HttpErrorCodeReturnedEquals": "200"}, HostName="a"), "InvalidRequest"),
        ({**INDEX, "RoutingRules": [{"Redirect": {"HostName": "a"}}] * 51}, "InvalidRequest"),
    ],
)
def test_invalid_configuration_is_refused(configure, website, code):
    with pytest.raises(ClientError, match=code):
        configure(**website)


@pytest.mark.parametrize("websites", ["'a.example:80': site", "LOCALHOST: site", "a.example: A/B"])
def test_invalid_setting_is_refused(websites, tmp_path):
    (tmp_path / "bleepstore.yaml").write_text(f"server:\n  websites: {{{websites}}}\n")
    result = run_command("config", "check", cwd=tmp_path)
    assert result.returncode == 2
    assert "server.websites" in result.stderr
