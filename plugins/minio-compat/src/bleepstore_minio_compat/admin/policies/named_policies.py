"""Finds and creates the managed policies of the account by name. MinIO knows no ARNs and no paths."""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.signed_apis import Iam

from bleepstore_minio_compat.admin.admin_call import Request
from bleepstore_minio_compat.admin.entities import check_name
from bleepstore_minio_compat.admin.minio_errors import MinioError, ignored


def plain_arn(request: Request, name: str) -> str:
    """The ARN of a policy without a path. Raises MinioError for an invalid name."""
    check_name(name, "policy", "XMinioAdminInvalidArgument")
    return f"arn:aws:iam::{request.x.services.accounts.first.number}:policy/{name}"


async def find_arn(request: Request, iam: Iam, name: str) -> str:
    """The ARN of a policy, which may not exist. It has a path if IAM created the policy with one."""
    arn = plain_arn(request, name)
    with ignored("AccessDenied"):  # the action that follows decides about the caller
        with ignored("NoSuchEntity"):
            await iam.call("ListPolicyVersions", PolicyArn=arn)
            return arn
        for policy in await iam.items("ListPolicies", "Policies", Scope="Local"):
            if policy["PolicyName"] == name:
                return str(policy["Arn"])
    return arn


async def create(iam: Iam, name: str, document: str) -> None:
    """Create a policy from a document of IAM. Raises S3Error."""
    try:
        await iam.call("CreatePolicy", PolicyName=name, PolicyDocument=document)
    except S3Error as error:
        if error.code != "EntityAlreadyExists":
            raise
        text = f"The name {name} is taken by a policy that differs in case or path. Use another name."
        raise MinioError("XMinioAdminInvalidArgument", text) from error


def no_such_policy(name: str) -> MinioError:
    return MinioError("XMinioAdminNoSuchPolicy", f"The canned policy {name} does not exist.")
