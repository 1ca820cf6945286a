"""The requests that ``test_single_permission.py`` sends for each operation."""

from collections.abc import Mapping
from dataclasses import dataclass, field

LATER = "2099-01-01T00:00:00Z"
ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers"

ASKING: dict[str, dict[str, str]] = {
    "canned ACL": {"x_amz_acl": "public-read-write"},
    "grant": {"x_amz_grant_full_control": f'uri="{ALL_USERS}"'},
    "tags": {"x_amz_tagging": "from=header"},
    "replaced tags": {"x_amz_tagging_directive": "REPLACE", "x_amz_tagging": "from=header"},
    "retention": {"x_amz_object_lock_mode": "GOVERNANCE", "x_amz_object_lock_retain_until_date": LATER},
    "legal hold": {"x_amz_object_lock_legal_hold": "ON"},
    "bypass": {"x_amz_bypass_governance_retention": "true"},
    "replica": {"x_amz_bleepstore_replica": f"{'0' * 31}1 1"},
    "ownership": {"x_amz_object_ownership": "BucketOwnerPreferred"},
    "object lock": {"x_amz_bucket_object_lock_enabled": "true"},
}
"""Headers that need another permission, for operations that use them."""


@dataclass(frozen=True)
class Request:
    """A request for an operation. ``{bucket}`` and similar placeholders are names of the :class:`Scene`."""

    path: str = "/{bucket}"
    body: str = ""
    headers: Mapping[str, str] = field(default_factory=dict)


def form(**fields: str) -> Request:
    parts = "".join(
        f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
        for name, value in {"key": "key", **fields}.items()
    )
    body = f'{parts}--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\nnew\r\n--b--\r\n'
    return Request(body=body, headers={"content_type": "multipart/form-data; boundary=b"})


def deletion(version: str = "") -> Request:
    return Request(body=f"<Delete><Object><Key>key</Key>{version}</Object></Delete>")


OBJECT = "/{bucket}/key"
UPLOAD = "/{bucket}/upload"
TAG_SET = "<TagSet><Tag><Key>from</Key><Value>body</Value></Tag></TagSet>"
TAGGING = f"<Tagging>{TAG_SET}</Tagging>"
CREATED = "<CreateBucketConfiguration>{}</CreateBucketConfiguration>"
VERSIONING = "<VersioningConfiguration><Status>{}</Status>{}</VersioningConfiguration>"
TAGGED = {"x_amz_tagging": "from=before"}
COPY = {"x_amz_copy_source": "{bucket}/tagged"}
RESOURCE = "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3A{bucket}"
CONTROL = {"x_amz_account_id": "1"}
REQUESTS: dict[str, tuple[Request, ...]] = {
    "CreateBucket": (
        Request("/{bucket}"),
        Request("/new-{bucket}"),
        Request("/new-{bucket}", CREATED.format(TAG_SET.replace("TagSet", "Tags"))),
    ),
    "DeleteBucket": (Request("/{empty}"),),
    "ListTagsForResource": (Request(RESOURCE, headers=CONTROL),),
    "TagResource": (
        Request(
            RESOURCE,
            "<TagResourceRequest><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></TagResourceRequest>",
            CONTROL,
        ),
    ),
    "UntagResource": (Request(f"{RESOURCE}?tagKeys=from", headers=CONTROL),),
    "PutBucketAnalyticsConfiguration": (
        Request(
            "/{bucket}?id=1",
            "<AnalyticsConfiguration><Id>1</Id><StorageClassAnalysis/></AnalyticsConfiguration>",
        ),
    ),
    "PutBucketIntelligentTieringConfiguration": (
        Request(
            "/{bucket}?id=1",
            "<IntelligentTieringConfiguration><Id>1</Id><Status>Enabled</Status><Tiering><Days>90</Days>"
            "<AccessTier>ARCHIVE_ACCESS</AccessTier></Tiering></IntelligentTieringConfiguration>",
        ),
    ),
    "PutBucketInventoryConfiguration": (
        Request(
            "/{bucket}?id=1",
            "<InventoryConfiguration><Id>1</Id><IsEnabled>true</IsEnabled><Destination><S3BucketDestination>"
            "<Bucket>arn:aws:s3:::{empty}</Bucket><Format>CSV</Format></S3BucketDestination></Destination>"
            "<IncludedObjectVersions>All</IncludedObjectVersions><Schedule><Frequency>Daily</Frequency>"
            "</Schedule></InventoryConfiguration>",
        ),
    ),
    "PutBucketMetricsConfiguration": (
        Request("/{bucket}?id=1", "<MetricsConfiguration><Id>1</Id></MetricsConfiguration>"),
    ),
    "DeleteBucketAnalyticsConfiguration": (Request("/{bucket}?id=1"),),
    "DeleteBucketIntelligentTieringConfiguration": (Request("/{bucket}?id=1"),),
    "DeleteBucketInventoryConfiguration": (Request("/{bucket}?id=1"),),
    "DeleteBucketMetricsConfiguration": (Request("/{bucket}?id=1"),),
    "PutBucketAcl": (Request(headers={"x_amz_acl": "public-read"}),),
    "PutBucketLifecycleConfiguration": (
        Request(
            body="<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>a</Prefix></Filter>"
            "<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>"
        ),
    ),
    "PutBucketCors": (
        Request(
            body="<CORSConfiguration><CORSRule><AllowedMethod>PUT</AllowedMethod>"
            "<AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>"
        ),
    ),
    "PutObjectLockConfiguration": (
        Request(
            body="<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"
            "</ObjectLockConfiguration>"
        ),
    ),
    "PutBucketOwnershipControls": (
        Request(
            body="<OwnershipControls><Rule><ObjectOwnership>BucketOwnerPreferred</ObjectOwnership></Rule>"
            "</OwnershipControls>"
        ),
    ),
    "PutBucketPolicy": (
        Request(
            body='{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:GetBucketLocation", '
            '"Resource": "arn:aws:s3:::{bucket}"}}'
        ),
    ),
    "PutPublicAccessBlock": (
        Request(
            body="<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls>"
            "</PublicAccessBlockConfiguration>"
        ),
    ),
    "PutBucketDefaultStorageClass": (
        Request(
            body="<DefaultStorageClassConfiguration><DefaultStorageClass>INTELLIGENT_TIERING"
            "</DefaultStorageClass></DefaultStorageClassConfiguration>"
        ),
    ),
    "PutBucketRequestPayment": (
        Request(body="<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>"),
    ),
    "PutBucketTagging": (Request(body=TAGGING),),
    "PutBucketAbac": (Request(body="<AbacStatus><Status>Disabled</Status></AbacStatus>"),),
    "PutBucketAccelerateConfiguration": (Request(body="<AccelerateConfiguration/>"),),
    "PutBucketEncryption": (
        Request(
            body="<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>"
            "AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>"
            "</ServerSideEncryptionConfiguration>"
        ),
    ),
    "PutBucketLogging": (
        Request(
            body="<BucketLoggingStatus><LoggingEnabled><TargetBucket>{bucket}</TargetBucket><TargetPrefix/>"
            "</LoggingEnabled></BucketLoggingStatus>"
        ),
    ),
    "PutBucketNotificationConfiguration": (
        Request(
            body="<NotificationConfiguration><QueueConfiguration><Queue>arn:bleepstore:sqs::jobs:webhook</Queue>"
            "<Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>",
            headers={"x_amz_skip_destination_validation": "true"},
        ),
    ),
    "PutBucketReplication": (
        Request(
            body="<ReplicationConfiguration><Role/><Rule><Status>Disabled</Status><Destination>"
            "<Bucket>arn:aws:s3:::{empty}</Bucket></Destination></Rule></ReplicationConfiguration>"
        ),
    ),
    "PutBucketWebsite": (
        Request(
            body="<WebsiteConfiguration><IndexDocument>"
            "<Suffix>a</Suffix></IndexDocument></WebsiteConfiguration>"
        ),
    ),
    "PutBucketVersioning": (
        Request(body=VERSIONING.format("Enabled", "<MfaDelete>Disabled</MfaDelete>")),
        Request(body=VERSIONING.format("Suspended", "")),
    ),
    "PutObject": (Request(OBJECT, "new"),),
    "PostObject": (form(), form(acl="public-read"), form(tagging=TAGGING)),
    "CopyObject": (
        Request(OBJECT, headers=COPY),
        Request(OBJECT, headers={"x_amz_copy_source": "{bucket}/plain"}),
        Request("/{bucket}/tagged", headers={**COPY, "x_amz_metadata_directive": "REPLACE"}),
    ),
    "RenameObject": (Request(OBJECT, headers={"x_amz_rename_source": "tagged"}),),
    "DeleteObject": (Request(OBJECT),),
    "DeleteObjects": (deletion(), deletion("<VersionId>{version}</VersionId>")),
    "PutObjectAcl": (Request(OBJECT, headers={"x_amz_acl": "public-read"}),),
    "PutObjectAnnotation": (Request(f"{OBJECT}?annotationName=new", "text"),),
    "DeleteObjectAnnotation": (Request(f"{OBJECT}?annotationName=note"),),
    "PutObjectTagging": (Request(OBJECT, TAGGING),),
    "PutObjectRetention": (
        Request(
            OBJECT,
            f"<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{LATER}</RetainUntilDate></Retention>",
        ),
        Request("/{bucket}/held", "<Retention/>", ASKING["bypass"]),
    ),
    "PutObjectLegalHold": (Request(OBJECT, "<LegalHold><Status>ON</Status></LegalHold>"),),
    "UpdateObjectEncryption": (
        Request(
            "/{bucket}/encrypted",
            "<ObjectEncryption><SSE-KMS><KMSKeyArn>arn:aws:kms:us-east-1:000000000000:key/aws/s3</KMSKeyArn>"
            "</SSE-KMS></ObjectEncryption>",
        ),
    ),
    "CreateMultipartUpload": (Request("/{bucket}/another"),),
    "UploadPart": (Request(UPLOAD, "new"),),
    "UploadPartCopy": (Request(UPLOAD, headers=COPY),),
    "CompleteMultipartUpload": (
        Request(
            UPLOAD,
            "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{part}</ETag></Part>"
            "</CompleteMultipartUpload>",
        ),
    ),
}
"""Requests for operations that need more than the path and the query of their row."""
