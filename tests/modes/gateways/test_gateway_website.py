"""A gateway serves a website from the objects in its cloud."""

from __future__ import annotations

import json
from pathlib import Path

import httpx

from tests.support.emulators import aws
from tests.support.emulators.upstreams import UPSTREAMS, server_of
from tests.support.waiting import PATIENCE

HOST = "www.site.example"
WEBSITE = {"IndexDocument": {"Suffix": "index.html"}, "ErrorDocument": {"Key": "404.html"}}
READ = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/*"}


def test_gateway_serves_pages_redirects_and_the_error_document(tmp_path: Path) -> None:
    with UPSTREAMS["aws(bleepstore)"](tmp_path / "upstream") as upstream:
        server = server_of("", tmp_path / "gateway", upstream)
        server.settings = {**server.settings, "server": {"websites": {HOST: "site"}}}
        try:
            s3 = aws.Endpoint(server.start().url, 0).client()
            s3.create_bucket(Bucket="site")
            s3.put_bucket_website(Bucket="site", WebsiteConfiguration=WEBSITE)
            s3.put_bucket_policy(Bucket="site", Policy=json.dumps({"Statement": [READ]}))
            for key in ("docs/index.html", "404.html"):
                s3.put_object(Bucket="site", Key=key, Body=key.encode())
            s3.put_object(Bucket="site", Key="moved", Body=b"old", WebsiteRedirectLocation="/docs/")
            with httpx.Client(headers={"host": HOST}, timeout=PATIENCE, trust_env=False) as visitor:
                replies = [visitor.get(f"{server.url}/{key}") for key in ("docs/", "docs", "moved", "other")]
        finally:
            server.kill()
    assert [(reply.status_code, reply.headers.get("location", reply.text)) for reply in replies] == [
        (200, "docs/index.html"),
        (302, "/docs/"),
        (301, "/docs/"),
        (404, "404.html"),
    ]
    assert "Traceback" not in server.log.read_text()
