"""What MinIO's users are told about a store without the dialect."""

from __future__ import annotations

import logging

from bleepstore.exchange import Services

AWS_RULES = (
    "this store follows AWS's rules, not MinIO's: `x-amz-acl: public-read` makes an upload public, denying "
    "s3:GetObject does not cover versions, BUCKET/* does not cover the bucket, and the key /a is not a. For "
    "MinIO's rules, set server.dialect: minio (BLEEPSTORE_SERVER_DIALECT=minio); see "
    "docs/from-minio/rules.md"
)

log = logging.getLogger("bleepstore")


def warn_of_aws_rules(services: Services) -> None:
    """Log the notice once for each server, unless its new cluster is about to get the dialect."""
    metadata = services.metadata
    if metadata.is_writer and not (metadata.fresh and services.settings.server.new_store_dialect == "minio"):
        log.warning("%s. To keep AWS's rules without this message, set server.dialect: aws", AWS_RULES)
