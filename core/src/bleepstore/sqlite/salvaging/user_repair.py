"""Takes older users, groups and policies, and turns off the access keys whose permissions are not certain."""

from __future__ import annotations

from bleepstore.auth.users.iam_records import GroupRecord, PolicyRecord, UserRecord, key_document
from bleepstore.sqlite.salvaging.findings import CHANGED, OLDER, Finding
from bleepstore.sqlite.salvaging.row_import import DOUBTS, Import
from bleepstore.sqlite.salvaging.table_shapes import IAM_RECORDS


def repair_users(rows: Import) -> None:
    """Fill the gaps with older records, and turn off the access keys whose permissions are uncertain.

    An older policy may allow more than the lost one, and a missing one may have denied something.
    """
    if not rows.tables["iam"].has_gaps:
        return
    older = set()
    for row in rows.older("iam"):
        if row["name"].partition("/")[0] in IAM_RECORDS and rows.add("iam", row):
            older.add(row["name"])
            rows.report(Finding(OLDER, f"{row['name']} {DOUBTS[row['source']]}"))

    def documents(kind: str) -> dict[str, bytes]:
        stored = rows.select("SELECT name, body FROM iam WHERE name GLOB ?", f"{kind}/*")
        return {row["name"]: row["body"] for row in stored}

    policies = {PolicyRecord.load(body).id for name, body in documents("policy").items() if name not in older}

    def are_certain(attached: list[str]) -> bool:
        return all("#" not in item or item.rpartition("#")[2] in policies for item in attached)

    groups = [GroupRecord.load(body) for name, body in documents("group").items() if name not in older]
    certain_groups = {group.id for group in groups if are_certain(group.attached)}
    for name, body in documents("user").items():
        user = UserRecord.load(body)
        for key in user.keys:
            rows.add("iam", {"name": key_document(key.id), "seq": 1, "body": user.name.encode()})
        has_certain_permissions = certain_groups.issuperset(user.groups) and are_certain(
            [*user.attached, user.boundary]
        )
        if name in older or not has_certain_permissions:
            _turn_off_keys(rows, name, user)


def _turn_off_keys(rows: Import, name: str, user: UserRecord) -> None:
    active = [key for key in user.keys if key.active]
    for key in active:
        key.active = False
        # Another seq ends the sessions of the key, as UpdateAccessKey does.
        rows.database.execute("UPDATE iam SET seq = 1 WHERE name = ?", (key_document(key.id),))
        text = f"the access key {key.id} of the user {user.name} is inactive: check the user's policies first"
        rows.report(Finding(CHANGED, text))
    rows.database.execute("UPDATE iam SET body = ? WHERE name = ?", (user.dump(), name))
