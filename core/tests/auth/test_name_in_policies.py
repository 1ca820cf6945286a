"""``${aws:username}`` can be the root account's access key, which may have the characters of patterns."""

import pytest
from bleepstore.auth.policies.user_policy import read_user_policy

from tests.support.iam_policies import allow, policy


@pytest.mark.parametrize("name", ["ad*", "adm?n", "a${b}", "a$b"])
def test_name_of_the_caller_matches_only_itself(name):
    document = policy(allow("s3:GetObject", "home/${aws:username}/*"))
    (statement,) = read_user_policy(document, name).statements
    assert statement.resources.has(f"arn:aws:s3:::home/{name}/a")
    assert not statement.resources.has("arn:aws:s3:::home/admin/a")
