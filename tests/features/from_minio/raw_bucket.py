"""A client for keys that SDKs would encode or clean. It works with BleepStore and with MinIO."""

import base64
import hashlib
import hmac
import http.client
import json
import re
import secrets

from tests.support.accounts import FIRST
from tests.support.waiting import PATIENCE
from tests.support.wire.s3_client import Answer
from tests.support.wire.sigv4_by_hand import Signer


class RawBucket:
    """A new bucket, and requests whose paths are sent as they are written."""

    def __init__(self, host, headers=None, account=FIRST):
        self.account = account
        self.signer = Signer(account.access_key, account.secret_key)
        self.host = host
        self.name = f"bucket-{secrets.token_hex(4)}"
        assert self.signed("PUT", "", headers=headers).status == 200

    def send(self, method, target, body=b"", headers=None):
        connection = http.client.HTTPConnection(self.host, timeout=PATIENCE)
        try:
            md5 = base64.b64encode(hashlib.md5(body).digest())
            connection.request(method, target, body, {"Content-MD5": md5, **(headers or {})})
            reply = connection.getresponse()
            return Answer(
                reply.status, {name.lower(): text for name, text in reply.getheaders()}, reply.read()
            )
        finally:
            connection.close()

    def anonymous(self, method, path, body=b"", headers=None):
        return self.send(method, f"/{self.name}{path}", body, headers)

    def signed(self, method, path, body=b"", headers=None):
        signed = self.signer.sign(method, f"/{self.name}{path}", {"Host": self.host, **(headers or {})})
        return self.anonymous(method, path, body, signed.headers)

    def listed(self, query=""):
        return keys_in(self.signed("GET", f"?list-type=2&{query}"))

    def open_except(self, folder):
        """Let everyone read, write and delete, except in a folder."""
        statement = {
            "Principal": {"AWS": ["*"]},
            "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"],
        }
        statements = [
            {**statement, "Effect": effect, "Resource": [f"arn:aws:s3:::{self.name}/{prefix}*"]}
            for effect, prefix in (("Allow", ""), ("Deny", folder))
        ]
        policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
        assert self.signed("PUT", "?policy", policy.encode()).status == 204

    def form(self, key, *, prefix=None, filename="file", **fields):
        """Post a form. With a ``prefix`` for its policy, it is signed."""
        if prefix is not None:
            conditions = [
                ["eq", f"${name}", value] for name, value in {"bucket": self.name, **fields}.items()
            ]
            conditions.append(["starts-with", "$key", prefix])
            document = json.dumps({"expiration": "2200-01-01T00:00:00.000Z", "conditions": conditions})
            policy = base64.b64encode(document.encode()).decode()
            fields |= {
                "AWSAccessKeyId": self.account.access_key,
                "policy": policy,
                "Signature": signature_v2(policy, self.account),
            }
        parts = [f'name="{name}"\r\n\r\n{value}' for name, value in {"key": key, **fields}.items()]
        parts.append(f'name="file"; filename="{filename}"\r\n\r\nform')
        body = "".join(f"--B\r\nContent-Disposition: form-data; {part}\r\n" for part in parts) + "--B--\r\n"
        return self.anonymous("POST", "", body.encode(), {"Content-Type": "multipart/form-data; boundary=B"})


def signature_v2(text, account=FIRST):
    return base64.b64encode(hmac.digest(account.secret_key.encode(), text.encode(), "sha1")).decode()


def keys_in(answer):
    return re.findall("<Key>(.*?)</Key>", answer.body.decode())
