"""Setup scripts as compose files have them, for ``mc`` and for ``minio.MinioAdmin``."""

import json
import subprocess
from pathlib import Path
from typing import Any

from tests.features.from_minio.mc_program import Mc
from tests.support.accounts import FIRST
from tests.support.minio_admin import admin_error, minio_admin
from tests.support.waiting import PATIENCE

S3 = "arn:aws:s3:::"


def allow(actions: str, *resources: str, **more: Any) -> dict[str, Any]:
    """A statement. ``actions``: separated by spaces, with their service."""
    where = {"Resource": [S3 + resource for resource in resources]} if resources else {}
    return {"Effect": "Allow", "Action": actions.split(), **where, **more}


def deny(actions: str, *resources: str, **more: Any) -> dict[str, Any]:
    return allow(actions, *resources, **more) | {"Effect": "Deny"}


def document(*statements: dict[str, Any]) -> dict[str, Any]:
    return {"Version": "2012-10-17", "Statement": list(statements)}


def secret_of(access_key: str) -> str:
    return f"secret-of-{access_key}"


EVERYONE = {"Principal": {"AWS": ["*"]}}
APP = document(
    allow("s3:ListBucket s3:GetBucketLocation s3:ListenBucketNotification s3:HeadBucket", "data", Sid=""),
    allow("s3:GetObject s3:PutObject s3:DeleteObject", "data/*", Sid=""),
)
READ_DATA = document(allow("s3:GetObject", "data/*"))
FILES = {
    "app.json": APP,
    "read.json": READ_DATA,
    "home.json": document(
        allow("s3:ListBucket", "data", Condition={"StringLike": {"s3:prefix": ["${aws:username}/*"]}}),
        allow("s3:GetObject s3:PutObject", "data/${aws:username}/*"),
    ),
    "site.json": document(
        allow("s3:GetBucketLocation s3:ListBucket", "site", **EVERYONE, Sid=""),
        allow("s3:GetObject", "site/home/*", **EVERYONE, Sid=""),
    ),
    "rules.json": {
        "Rules": [
            {"ID": "old", "Status": "Enabled", "Expiration": {"Days": 7}},
            {"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 1}},
        ]
    },
}

SCRIPT = """
mc alias set local "$URL" "$ROOT_USER" "$ROOT_PASSWORD"
mc ready local
mc mb --ignore-existing local/data local/download local/upload local/public local/closed local/folder
mc mb -p --region us-east-1 local/site
mc mb --ignore-existing --with-lock local/locked
mc anonymous set download local/download
mc anonymous set upload local/upload
mc anonymous set public local/public
mc anonymous set public local/closed
mc anonymous set none local/closed
mc anonymous set download local/folder/home
mc anonymous set-json site.json local/site
mc version enable local/data
mc retention set --default governance 1d local/locked
mc tag set local/data 'team=shop&stage=test'
mc ilm import local/upload < rules.json
mc ilm rule add --expire-days 30 --noncurrent-expire-days 7 --prefix logs/ local/data
mc event add --ignore-existing local/upload arn:minio:sqs::JOBS:webhook --event put,delete --suffix .jpg
mc admin policy create local app app.json
mc admin policy create local home home.json
for user in shop app home member; do mc admin user add local $user secret-of-$user; done
mc admin policy attach local readwrite --user shop
mc admin policy attach local app --user=app
mc admin policy attach local home --user home
mc admin group add local readers member
mc admin policy attach local readonly --group readers
add_key() {
  mc admin user svcacct info local $2 ||
    mc admin user svcacct add local $1 --access-key $2 --secret-key secret-of-$2 $3
}
add_key app app-key
add_key shop shop-key --policy=read.json
"""
MC_KEYS = ("shop", "app", "home", "member", "app-key", "shop-key")
LIBRARY_KEYS = ("writer", "operator", "monitor", "colleague", "nobody", "operator-key")


def run_mc_script(folder: Path, url: str) -> Mc:
    """Run :data:`SCRIPT`, which ends at the first command that fails."""
    mc = Mc(folder, url)
    for name, content in FILES.items():
        (folder / name).write_text(json.dumps(content, indent=2), newline="\r\n")
    environ = mc.environ | {"URL": url, "ROOT_USER": FIRST.access_key, "ROOT_PASSWORD": FIRST.secret_key}
    options: Any = {"cwd": folder, "env": environ, "stdin": subprocess.DEVNULL, "timeout": 5 * PATIENCE}
    done = subprocess.run(["/bin/sh", "-exc", SCRIPT], capture_output=True, text=True, **options)
    assert done.returncode == 0, done.stdout[-1000:] + done.stderr[-1000:]
    return mc


def run_library_script(url: str) -> None:
    admin = minio_admin(url)
    for user in LIBRARY_KEYS[:-1]:
        admin.user_add(user, secret_of(user))
    admin.policy_add("library-app", policy=APP)
    admin.policy_set("writeonly", user="writer")
    admin.policy_set("consoleAdmin", user="operator")
    admin.policy_set("diagnostics,readonly", user="monitor")
    admin.group_add("colleagues", ["colleague"])
    admin.policy_set("library-app", group="colleagues")
    key = "operator-key"
    if admin_error(admin.get_service_account, key):
        own = minio_admin(url, Keys("operator"))
        own.add_service_account(access_key=key, secret_key=secret_of(key), policy=READ_DATA)


class Keys:
    """The key pair that the scripts give to a user or a service account."""

    def __init__(self, access_key: str) -> None:
        self.access_key = access_key
        self.secret_key = secret_of(access_key)
