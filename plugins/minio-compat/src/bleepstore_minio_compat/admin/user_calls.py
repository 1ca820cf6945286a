"""``mc admin user``. The name of a user is also its first access key."""

from __future__ import annotations

from bleepstore.signed_apis import Iam

from bleepstore_minio_compat.admin.admin_call import AdminCall, Request, member
from bleepstore_minio_compat.admin.minio_errors import ignored


async def add_user(request: Request, iam: Iam) -> None:
    """Create a user, or set its secret key."""
    name = request.parameter("accessKey")
    with ignored("EntityAlreadyExists"):
        await iam.call("CreateUser", UserName=name)
    with ignored("NoSuchEntity"):
        await iam.call("DeleteAccessKey", UserName=name, AccessKeyId=name)
    secret = member(await request.decrypted(), "secretKey", str)
    await iam.call("AddAccessKey", UserName=name, AccessKeyId=name, SecretAccessKey=secret)


CALLS = (AdminCall("AddUser", "PUT", "add-user", add_user),)
