"""An SQS target uses new credentials without a restart."""

import json
import os
import re
import sys

import pytest
from bleepstore.testing.notifications import new_notification
from bleepstore_features.notifications.settings import SQS, SqsSettings

from tests.support.emulators.faulty_http import Faults, listening

pytestmark = pytest.mark.anyio


@pytest.fixture(params=["file", "process"])
def store_key(request, tmp_path, monkeypatch):
    """``store_key(ACCESS_KEY)`` replaces the credentials that botocore finds."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    file = tmp_path / "credentials"
    config = tmp_path / "config"
    output = tmp_path / "keys.json"
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(file))
    monkeypatch.setenv("AWS_CONFIG_FILE", str(config))

    def store_key(key):
        if request.param == "file":
            file.write_text(f"[default]\naws_access_key_id = {key}\naws_secret_access_key = secret\n")
        else:
            output.write_text(json.dumps({"Version": 1, "AccessKeyId": key, "SecretAccessKey": "secret"}))
            config.write_text(f"[default]\ncredential_process = {sys.executable} -m json.tool {output}\n")

    return store_key


async def test_missing_and_replaced_keys_are_read_again(store_key):
    valid = "FIRST"
    accepted = []

    def answer(request):
        key = re.search(r"Credential=(\w+)/", request.headers["authorization"])[1]
        if key != valid:
            return 403, {}, b'{"__type": "InvalidClientTokenId", "message": "invalid"}'
        accepted.append(key)
        return 200, {}, b"{}"

    with listening(Faults(answer)) as queue:
        target = SQS.build(SqsSettings(queue_url=f"{queue.endpoint}/1/jobs"))
        with pytest.raises(ConnectionError, match="Unable to locate credentials"):
            await target.deliver(new_notification())
        store_key("FIRST")
        await target.deliver(new_notification())
        store_key(valid := "SECOND")
        await target.deliver(new_notification())
        valid = "THIRD"
        with pytest.raises(ConnectionError, match="InvalidClientTokenId"):
            await target.deliver(new_notification())
        await target.close()
    assert accepted == ["FIRST", "SECOND"]
