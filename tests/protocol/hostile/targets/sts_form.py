"""The forms of STS, and the sessions that they request."""

from __future__ import annotations

import xml.etree.ElementTree as ET

from bleepstore.access import Authentication, Identity
from bleepstore.auth.policies.user_policy import required_policies
from bleepstore.auth.users.sessions import find_session
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore_iam import query_service, sts
from bleepstore_iam.call import Call
from bleepstore_iam.iam_errors import error_document, iam_error

from tests.protocol.hostile.exchanges import ACCOUNTS, KEYS, NOW, exchange, run
from tests.protocol.hostile.targets import bucket_policy

WORDS = (
    *bucket_policy.WORDS,
    *(f"&Action={action}".encode() for action in sts.ACTIONS),
    *(b"&Policy=", b"&PolicyArns.member.1.arn=", b"&DurationSeconds=", b"&RoleArn=", b"&RoleSessionName="),
    *(b"&Name=", b"&SourceIdentity=", b"${aws:username}", b"\\ud800", b"1e999", b"[" * 500, b"]" * 500),
)
STORE = "store"


def signed_exchange() -> Exchange:
    """A request of the first account to a store without users and managed policies."""

    async def no_document(name: str) -> None:
        return None

    async def last_restore() -> int:
        return 0

    x = exchange("POST", "/", [])
    x.services.metadata.last_restore = last_restore
    x.services.metadata.store_id = STORE
    x.services.metadata.iam_document = no_document
    x.authentication = Authentication(identity=Identity(account=ACCOUNTS.first, access_key=KEYS[0]))
    return x


def check(data: bytes) -> None:
    """The reply and the error are XML. A session works, and has a policy if the form has one."""
    try:
        parameters = run(query_service._parameters(data))
    except ValueError:
        return
    x = signed_exchange()
    action = sts.ACTIONS.get(parameters.get("Action", ""), sts.assume_role)
    try:
        result = run(action(Call(x, parameters)))
    except S3Error as error:
        ET.fromstring(error_document(iam_error(error), "namespace", "ID"))
        return
    ET.fromstring(query_service._reply("Any", result, "namespace", "ID").body)
    if keys := result.get("Credentials"):
        identity, secret = run(find_session(x, ACCOUNTS, keys["AccessKeyId"], "", keys["SessionToken"]))
        assert secret.matches(keys["SecretAccessKey"])
        assert NOW < identity.expires <= NOW + 1000 * sts.ROLE_SECONDS[1]
        asks_for_limit = any(name.startswith("PolicyArn") or name == "Policy" for name in _filled(parameters))
        assert all(policy.statements for policy in required_policies(identity))
        assert identity.limits or not asks_for_limit


def _filled(parameters: dict[str, str]) -> list[str]:
    return [name for name, value in parameters.items() if value]
