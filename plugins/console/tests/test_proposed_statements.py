"""A statement that the console proposes for a folder is about no other folder."""

import json

from bleepstore_console.policies.examples import FOR_USERS
from bleepstore_console.sections.access_log import AccessLog


def test_statement_for_access_logs_escapes_the_prefix():
    statement = json.loads(AccessLog("photos", "logs", "*?$/", None).statement)
    assert statement["Resource"] == "arn:aws:s3:::logs/${*}${?}${$}/*"


def test_home_folders_have_the_variable_only_at_their_end():
    objects, *_, exists = FOR_USERS["home"].statements("lake/<user>/*/")
    assert objects["Resource"] == "arn:aws:s3:::lake/<user>/${*}/${aws:username}/*"
    assert exists["Condition"]["StringLikeIfExists"] == {"s3:prefix": "<user>/${*}/${aws:username}"}
