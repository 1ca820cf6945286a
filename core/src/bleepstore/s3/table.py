"""The operations of the kernel. Features replace rows of :mod:`bleepstore.s3.unimplemented`.

A handler that is given by its name is imported by its first request. Those of GetObject and PutObject are
imported now, so that their requests need no further call.

Authority: the SDK's model (method, path, query) and, for permissions,
https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html#acl-access-policy-permission-mapping
Two operations of the model have no row: ListDirectoryBuckets (the same request as ListBuckets, to another
endpoint) and WriteGetObjectResponse (Object Lambda).
"""

from __future__ import annotations

from dataclasses import replace

from bleepstore.exchange import Load, Operation
from bleepstore.s3 import unimplemented
from bleepstore.s3.authorization import READ_PART, SET_HOLD, SET_RETENTION
from bleepstore.s3.object.get import get_object
from bleepstore.s3.object.put import put_object
from bleepstore.s3.router import BUCKET, OBJECT, READ, READ_ACP, SERVICE, SIGNED, WRITE, WRITE_ACP, row

EXCLUDED = frozenset({"ListDirectoryBuckets", "WriteGetObjectResponse"})
"""Operations of the model without a row."""

BUCKET_ROWS = (
    row(
        "ListBuckets",
        "GET",
        SERVICE,
        right=SIGNED,
        action="ListAllMyBuckets",
        handler="listing.list_buckets.list_buckets",
    ),
    row("CreateBucket", "PUT", BUCKET, right=SIGNED, handler="bucket.create.create_bucket"),
    row("DeleteBucket", "DELETE", BUCKET, handler="bucket.bucket.delete_bucket"),
    row("HeadBucket", "HEAD", BUCKET, right=READ, action="ListBucket", handler="bucket.bucket.head_bucket"),
    row("GetBucketLocation", "GET", BUCKET, "location", handler="bucket.bucket.get_bucket_location"),
    row(
        "ListObjects",
        "GET",
        BUCKET,
        right=READ,
        action="ListBucket",
        handler="listing.list_objects.list_objects",
    ),
    row(
        "ListObjectsV2",
        "GET",
        BUCKET,
        "list-type=2",
        right=READ,
        action="ListBucket",
        handler="listing.list_objects.list_objects_v2",
    ),
    row(
        "ListObjectVersions",
        "GET",
        BUCKET,
        "versions",
        right=READ,
        action="ListBucketVersions",
        handler="listing.list_versions.list_object_versions",
    ),
    row("GetBucketAcl", "GET", BUCKET, "acl", right=READ_ACP, handler="bucket.bucket_acl.get_bucket_acl"),
    row("PutBucketAcl", "PUT", BUCKET, "acl", right=WRITE_ACP, handler="bucket.bucket_acl.put_bucket_acl"),
    row(
        "GetBucketPolicyStatus",
        "GET",
        BUCKET,
        "policyStatus",
        handler="bucket.policy.get_bucket_policy_status",
    ),
)

CONFIGURATION_ROWS = (
    row("GetBucketCors", "GET", BUCKET, "cors", action="GetBucketCORS", handler="bucket.cors:CORS.get"),
    row("PutBucketCors", "PUT", BUCKET, "cors", action="PutBucketCORS", handler="bucket.cors:CORS.put"),
    row(
        "DeleteBucketCors",
        "DELETE",
        BUCKET,
        "cors",
        action="PutBucketCORS",
        handler="bucket.cors:CORS.delete",
    ),
    row(
        "GetBucketEncryption",
        "GET",
        BUCKET,
        "encryption",
        handler="bucket.default_encryption:BUCKET_ENCRYPTION.get",
    ),
    row(
        "PutBucketEncryption",
        "PUT",
        BUCKET,
        "encryption",
        handler="bucket.default_encryption:BUCKET_ENCRYPTION.put",
    ),
    row(
        "DeleteBucketEncryption",
        "DELETE",
        BUCKET,
        "encryption",
        handler="bucket.default_encryption:BUCKET_ENCRYPTION.delete",
    ),
    row(
        "GetBucketDefaultStorageClass",
        "GET",
        BUCKET,
        "default-storage-class",
        handler="bucket.default_storage_class:DEFAULT_STORAGE_CLASS.get",
    ),
    row(
        "PutBucketDefaultStorageClass",
        "PUT",
        BUCKET,
        "default-storage-class",
        handler="bucket.default_storage_class:DEFAULT_STORAGE_CLASS.put",
    ),
    row(
        "GetObjectLockConfiguration",
        "GET",
        BUCKET,
        "object-lock",
        handler="bucket.object_lock:OBJECT_LOCK_CONFIGURATION.get",
    ),
    row(
        "PutObjectLockConfiguration",
        "PUT",
        BUCKET,
        "object-lock",
        handler="bucket.object_lock:OBJECT_LOCK_CONFIGURATION.put",
    ),
    row(
        "GetBucketOwnershipControls",
        "GET",
        BUCKET,
        "ownershipControls",
        handler="bucket.ownership:OWNERSHIP_CONTROLS.get",
    ),
    row(
        "PutBucketOwnershipControls",
        "PUT",
        BUCKET,
        "ownershipControls",
        handler="bucket.ownership:OWNERSHIP_CONTROLS.put",
    ),
    row(
        "DeleteBucketOwnershipControls",
        "DELETE",
        BUCKET,
        "ownershipControls",
        handler="bucket.ownership:OWNERSHIP_CONTROLS.delete",
    ),
    row("GetBucketPolicy", "GET", BUCKET, "policy", handler="bucket.policy:BUCKET_POLICY.get"),
    row("PutBucketPolicy", "PUT", BUCKET, "policy", handler="bucket.policy:BUCKET_POLICY.put"),
    row("DeleteBucketPolicy", "DELETE", BUCKET, "policy", handler="bucket.policy:BUCKET_POLICY.delete"),
    row(
        "GetPublicAccessBlock",
        "GET",
        BUCKET,
        "publicAccessBlock",
        handler="bucket.public_access_block:PUBLIC_ACCESS_BLOCK.get",
    ),
    row(
        "PutPublicAccessBlock",
        "PUT",
        BUCKET,
        "publicAccessBlock",
        handler="bucket.public_access_block:PUBLIC_ACCESS_BLOCK.put",
    ),
    row(
        "DeletePublicAccessBlock",
        "DELETE",
        BUCKET,
        "publicAccessBlock",
        handler="bucket.public_access_block:PUBLIC_ACCESS_BLOCK.delete",
    ),
    row(
        "GetBucketRequestPayment",
        "GET",
        BUCKET,
        "requestPayment",
        handler="bucket.request_payment:REQUEST_PAYMENT.get",
    ),
    row(
        "PutBucketRequestPayment",
        "PUT",
        BUCKET,
        "requestPayment",
        handler="bucket.request_payment:REQUEST_PAYMENT.put",
    ),
    row("GetBucketTagging", "GET", BUCKET, "tagging", handler="bucket.bucket_tagging:BUCKET_TAGGING.get"),
    row("PutBucketTagging", "PUT", BUCKET, "tagging", handler="bucket.bucket_tagging:BUCKET_TAGGING.put"),
    row(
        "DeleteBucketTagging",
        "DELETE",
        BUCKET,
        "tagging",
        action="PutBucketTagging",
        handler="bucket.bucket_tagging:BUCKET_TAGGING.delete",
    ),
    row(
        "GetBucketVersioning", "GET", BUCKET, "versioning", handler="bucket.versioning:BUCKET_VERSIONING.get"
    ),
    row(
        "PutBucketVersioning", "PUT", BUCKET, "versioning", handler="bucket.versioning:BUCKET_VERSIONING.put"
    ),
    row(
        "GetBucketIntelligentTieringConfiguration",
        "GET",
        BUCKET,
        "intelligent-tiering",
        "id",
        handler="bucket.intelligent_tiering:INTELLIGENT_TIERING_CONFIGURATIONS.get",
    ),
    row(
        "PutBucketIntelligentTieringConfiguration",
        "PUT",
        BUCKET,
        "intelligent-tiering",
        handler="bucket.intelligent_tiering:INTELLIGENT_TIERING_CONFIGURATIONS.put",
    ),
    row(
        "ListBucketIntelligentTieringConfigurations",
        "GET",
        BUCKET,
        "intelligent-tiering",
        handler="bucket.intelligent_tiering:INTELLIGENT_TIERING_CONFIGURATIONS.list",
    ),
    row(
        "DeleteBucketIntelligentTieringConfiguration",
        "DELETE",
        BUCKET,
        "intelligent-tiering",
        handler="bucket.intelligent_tiering:INTELLIGENT_TIERING_CONFIGURATIONS.delete",
    ),
    row(
        "GetBucketMetricsConfiguration",
        "GET",
        BUCKET,
        "metrics",
        "id",
        handler="bucket.metrics:METRICS_CONFIGURATIONS.get",
    ),
    row(
        "PutBucketMetricsConfiguration",
        "PUT",
        BUCKET,
        "metrics",
        handler="bucket.metrics:METRICS_CONFIGURATIONS.put",
    ),
    row(
        "ListBucketMetricsConfigurations",
        "GET",
        BUCKET,
        "metrics",
        handler="bucket.metrics:METRICS_CONFIGURATIONS.list",
    ),
    row(
        "DeleteBucketMetricsConfiguration",
        "DELETE",
        BUCKET,
        "metrics",
        handler="bucket.metrics:METRICS_CONFIGURATIONS.delete",
    ),
)
"""Sub-resources of a bucket that consist of one document, or of many configurations with ids."""

READ_ROWS = (
    row("GetObject", "GET", OBJECT, right=READ, data=True, handler=get_object),
    row("HeadObject", "HEAD", OBJECT, right=READ, action="GetObject", handler=get_object),
)
"""GetObject and HeadObject."""

OBJECT_ROWS = (
    row("PutObject", "PUT", OBJECT, right=WRITE, handler=put_object),
    row(
        "PostObject",
        "POST",
        BUCKET,
        right=WRITE,
        action="PutObject",
        per_key=True,
        handler="object.post_form.post_object",
    ),
    row(
        "CopyObject",
        "PUT",
        OBJECT,
        right=WRITE,
        action="PutObject",
        copies=True,
        handler="object.copy.copy_object",
    ),
    row(
        "RenameObject",
        "PUT",
        OBJECT,
        "renameObject",
        right=WRITE,
        action="PutObject",
        handler="object.rename.rename_object",
    ),
    row("DeleteObject", "DELETE", OBJECT, right=WRITE, handler="object.delete.delete_object"),
    row(
        "DeleteObjects",
        "POST",
        BUCKET,
        "delete",
        right=WRITE,
        action="DeleteObject",
        per_key=True,
        handler="object.delete.delete_objects",
    ),
    row(
        "GetObjectAttributes",
        "GET",
        OBJECT,
        "attributes",
        right=READ,
        handler="object.attributes.get_object_attributes",
    ),
    row("GetObjectAcl", "GET", OBJECT, "acl", right=READ_ACP, handler="object.object_acl.get_object_acl"),
    row("PutObjectAcl", "PUT", OBJECT, "acl", right=WRITE_ACP, handler="object.object_acl.put_object_acl"),
    row("GetObjectTagging", "GET", OBJECT, "tagging", handler="object.object_tagging.get_object_tagging"),
    row("PutObjectTagging", "PUT", OBJECT, "tagging", handler="object.object_tagging.put_object_tagging"),
    row(
        "DeleteObjectTagging",
        "DELETE",
        OBJECT,
        "tagging",
        handler="object.object_tagging.delete_object_tagging",
    ),
    row(
        "GetObjectAnnotation",
        "GET",
        OBJECT,
        "annotation",
        "annotationName",
        handler="object.annotation_operations.get_object_annotation",
    ),
    row(
        "ListObjectAnnotations",
        "GET",
        OBJECT,
        "annotation",
        handler="object.annotation_operations.list_object_annotations",
    ),
    row(
        "PutObjectAnnotation",
        "PUT",
        OBJECT,
        "annotation",
        handler="object.annotation_operations.put_object_annotation",
    ),
    row(
        "DeleteObjectAnnotation",
        "DELETE",
        OBJECT,
        "annotation",
        handler="object.annotation_operations.delete_object_annotation",
    ),
    row("GetObjectRetention", "GET", OBJECT, "retention", handler="object.retention.get_object_retention"),
    replace(
        row(
            "PutObjectRetention", "PUT", OBJECT, "retention", handler="object.retention.put_object_retention"
        ),
        permission=SET_RETENTION,
    ),
    row("GetObjectLegalHold", "GET", OBJECT, "legal-hold", handler="object.legal_hold.get_object_legal_hold"),
    replace(
        row(
            "PutObjectLegalHold",
            "PUT",
            OBJECT,
            "legal-hold",
            handler="object.legal_hold.put_object_legal_hold",
        ),
        permission=SET_HOLD,
    ),
    row(
        "UpdateObjectEncryption",
        "PUT",
        OBJECT,
        "encryption",
        handler="object.update_encryption.update_object_encryption",
    ),
)

UPLOAD_ROWS = (
    row(
        "CreateMultipartUpload",
        "POST",
        OBJECT,
        "uploads",
        right=WRITE,
        action="PutObject",
        handler="upload.upload.create_multipart_upload",
    ),
    row(
        "AbortMultipartUpload",
        "DELETE",
        OBJECT,
        "uploadId",
        right=WRITE,
        handler="upload.upload.abort_multipart_upload",
    ),
    row(
        "UploadPart",
        "PUT",
        OBJECT,
        "uploadId",
        "partNumber",
        right=WRITE,
        action="PutObject",
        handler="upload.part.upload_part",
    ),
    row(
        "UploadPartCopy",
        "PUT",
        OBJECT,
        "uploadId",
        "partNumber",
        right=WRITE,
        action="PutObject",
        copies=True,
        handler="upload.part_copy.upload_part_copy",
    ),
    row(
        "CompleteMultipartUpload",
        "POST",
        OBJECT,
        "uploadId",
        right=WRITE,
        action="PutObject",
        handler="upload.complete.complete_multipart_upload",
    ),
    row(
        "ListMultipartUploads",
        "GET",
        BUCKET,
        "uploads",
        right=READ,
        action="ListBucketMultipartUploads",
        handler="listing.list_uploads.list_multipart_uploads",
    ),
    row(
        "ListParts",
        "GET",
        OBJECT,
        "uploadId",
        right=WRITE,
        action="ListMultipartUploadParts",
        handler="listing.list_parts.list_parts",
    ),
    replace(
        row("GetPart", "GET", OBJECT, "part", handler="upload.get_part.get_part"),
        permission=READ_PART,
        loads=Load.UPLOAD,
    ),
)

ROWS: tuple[Operation, ...] = (
    *BUCKET_ROWS,
    *CONFIGURATION_ROWS,
    *READ_ROWS,
    *OBJECT_ROWS,
    *UPLOAD_ROWS,
    *unimplemented.ROWS,
)
