"""GetObjectAcl and PutObjectAcl.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectAcl.html
"""

from __future__ import annotations

from bleepstore.auth.policies.acl_controls import acl_document, reject_disabled_acls, requested_acl
from bleepstore.exchange import Exchange, Reply
from bleepstore.s3.dialect_check import follows_minio
from bleepstore.s3.documents import document, read_body
from bleepstore.s3.object.object_changes import authorize_facts, put_object_document


async def get_object_acl(x: Exchange) -> Reply:
    properties = x.loaded_object.properties
    reply = document(await acl_document(x, properties.acl, properties.owner))
    if follows_minio(x):
        # minio-java requires this element, which AWS does not have. The only grantee is the owner.
        assert isinstance(reply.body, bytes)
        reply.body = reply.body.replace(b"</Grantee>", b"<Type>CanonicalUser</Type></Grantee>")
    return reply


async def put_object_acl(x: Exchange) -> Reply:
    """Set the ACL from a canned ACL, grants in headers, or a document."""
    await reject_disabled_acls(x)
    body = await read_body(x)

    async def allowed_acl() -> bytes | None:
        stored = await requested_acl(x, body)
        if (
            x.identity.service is not None
        ):  # replicas get their ACL as a document, which has no condition keys
            from bleepstore.auth.policies.conditions.object_facts import acl_facts

            await authorize_facts(
                x, acl_facts(stored, x.loaded_object.properties.owner, x.loaded_bucket.owner)
            )
        return stored

    await put_object_document(x, "acl", allowed_acl)
    return Reply()
