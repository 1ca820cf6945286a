"""SimulatePrincipalPolicy decides with policies that are not saved, and errors name the statement."""

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy


@pytest.fixture
def simulate(iam, bucket):
    def simulate(user: str, **parameters) -> str:
        reply = iam.simulate_principal_policy(
            PolicySourceArn=iam.get_user(UserName=user)["User"]["Arn"],
            ActionNames=["s3:GetObject"],
            ResourceArns=[f"arn:aws:s3:::{bucket}/a"],
            **parameters,
        )
        return reply["EvaluationResults"][0]["EvalDecision"]

    return simulate


def test_resource_policy_replaces_bucket_policy_only_in_simulation(s3, bucket, new_user, simulate):
    user = new_user(allow("s3:GetObject", f"{bucket}/*")).user
    denying = policy({**deny("s3:GetObject", f"{bucket}/*"), "Principal": "*"})
    assert simulate(user, ResourcePolicy=denying) == "explicitDeny"
    assert simulate(user) == "allowed"
    s3.put_bucket_policy(Bucket=bucket, Policy=denying)
    other = policy({**deny("s3:PutObject", f"{bucket}/*"), "Principal": "*"})
    assert simulate(user, ResourcePolicy=other) == "allowed"
    assert simulate(user) == "explicitDeny"


def test_invalid_resource_policy_is_refused(bucket, new_user, simulate):
    user = new_user(allow("s3:GetObject", f"{bucket}/*")).user
    with refused("MalformedPolicyDocument", 400):
        simulate(user, ResourcePolicy=policy({**allow("s3:GetObject", "other/*"), "Principal": "*"}))


def test_error_of_bucket_policy_has_number_of_statement(s3, bucket):
    valid = {**allow("s3:GetObject", f"{bucket}/*"), "Principal": "*"}
    with refused("MalformedPolicy", 400) as reply:
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(valid, {**valid, "Effect": "Permit"}))
    assert reply["Error"]["StatementNumber"] == "2"
