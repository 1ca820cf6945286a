"""The credential report: a CSV file with a row for the account and for each user.

Authority: https://docs.aws.amazon.com/IAM/latest/UserGuide/id_credentials_getting-report.html
AWS generates a new report at most every four hours. Here GetCredentialReport always creates a new one.
"""

from __future__ import annotations

import base64
import csv
import io

from bleepstore.auth.users.iam_records import KeyRecord, UserRecord, all_of, use_document
from bleepstore.http.dates import iso_time

from bleepstore_iam.access_keys import MAX_ACCESS_KEYS
from bleepstore_iam.call import Action, Call, Result
from bleepstore_iam.configured_users import configured_users, first_account

NONE = "N/A"
_OF_KEY = ("active", "last_rotated", "last_used_date", "last_used_region", "last_used_service")
COLUMNS = (
    *("user", "arn", "user_creation_time", "password_enabled", "password_last_used", "password_last_changed"),
    *("password_next_rotation", "mfa_active"),
    *(f"access_key_{number}_{column}" for number in range(1, MAX_ACCESS_KEYS + 1) for column in _OF_KEY),
    *("cert_1_active", "cert_1_last_rotated", "cert_2_active", "cert_2_last_rotated"),
)
_NO_PASSWORD_NOR_MFA = ("false", NONE, NONE, NONE, "false")
_NO_CERTIFICATES = ("false", NONE, "false", NONE)


async def generate_credential_report(call: Call) -> Result:
    """GenerateCredentialReport: nothing to do, because GetCredentialReport creates the report."""
    return {"State": "COMPLETE"}


async def get_credential_report(call: Call) -> Result:
    text = io.StringIO()
    report = csv.writer(text, lineterminator="\n")
    report.writerow(COLUMNS)
    services = call.x.services
    report.writerow(await _row(call, first_account(services), "<root_account>"))
    for user in configured_users(services):
        report.writerow(await _row(call, user, user.name))
    async for stored in all_of(UserRecord, services.metadata):
        report.writerow(await _row(call, stored, stored.name))
    return {
        "Content": base64.b64encode(text.getvalue().encode()).decode(),
        "ReportFormat": "text/csv",
        "GeneratedTime": iso_time(call.x.now),
    }


async def _row(call: Call, user: UserRecord, name: str) -> list[str]:
    row = [name, user.arn(call.account.number), _time(user.created), *_NO_PASSWORD_NOR_MFA]
    for key in user.keys[:MAX_ACCESS_KEYS]:  # the report has no columns for more
        row += await _key(call, key)
    for _ in range(MAX_ACCESS_KEYS - len(user.keys)):
        row += ["false", NONE, NONE, NONE, NONE]
    return [*row, *_NO_CERTIFICATES]


async def _key(call: Call, key: KeyRecord) -> list[str]:
    used = await call.x.services.metadata.iam_document(use_document(key.id))
    day, service, region = (NONE, NONE, NONE) if used is None else used.body.decode().split()
    last = NONE if used is None else f"{day}T00:00:00+00:00"
    return ["true" if key.active else "false", _time(key.created), last, region, service]


def _time(at: int) -> str:
    """The format of the report: ``2026-01-02T03:04:05+00:00``."""
    return iso_time(at).replace(".000Z", "+00:00") if at else NONE


ACTIONS: dict[str, Action] = {
    "GenerateCredentialReport": generate_credential_report,
    "GetCredentialReport": get_credential_report,
}
