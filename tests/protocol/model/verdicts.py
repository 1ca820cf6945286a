"""What the server does with each operation, header and query parameter of botocore's model of S3.

A *member* is a header or parameter of one operation. It is honoured, refused, or ignored for a reason. Each
row names its operations, because AWS often adds a known header to a further operation. All members of an
operation in REFUSED_OPERATIONS are refused with it, whatever their rows say.

The verdicts are those of a server with its own disks and AWS's rules. ``test_members.py`` sends each member.
"""

from tests.protocol.model.verdict_kinds import (
    Changes,
    Fails,
    Stored,
    TestedIn,
    honoured,
    ignored,
    refused,
    refused_with_operation,
    wrong_checksum,
)

ANSWERED_OPERATIONS = """
    AbortMultipartUpload CompleteMultipartUpload CopyObject CreateBucket CreateMultipartUpload DeleteBucket
    DeleteBucketAnalyticsConfiguration DeleteBucketCors DeleteBucketEncryption
    DeleteBucketIntelligentTieringConfiguration DeleteBucketInventoryConfiguration DeleteBucketLifecycle
    DeleteBucketMetricsConfiguration DeleteBucketOwnershipControls DeleteBucketPolicy DeleteBucketReplication
    DeleteBucketTagging DeleteBucketWebsite DeleteObject DeleteObjectAnnotation DeleteObjectTagging
    DeleteObjects DeletePublicAccessBlock GetBucketAbac GetBucketAccelerateConfiguration GetBucketAcl
    GetBucketAnalyticsConfiguration GetBucketCors GetBucketDefaultStorageClass GetBucketEncryption
    GetBucketIntelligentTieringConfiguration GetBucketInventoryConfiguration GetBucketLifecycle
    GetBucketLifecycleConfiguration GetBucketLocation GetBucketLogging GetBucketMetadataConfiguration
    GetBucketMetricsConfiguration GetBucketNotification GetBucketNotificationConfiguration
    GetBucketOwnershipControls GetBucketPolicy GetBucketPolicyStatus GetBucketReplication
    GetBucketRequestPayment GetBucketTagging GetBucketVersioning GetBucketWebsite GetObject GetObjectAcl
    GetObjectAnnotation GetObjectAttributes GetObjectLegalHold GetObjectLockConfiguration GetObjectRetention
    GetObjectTagging GetPart GetPublicAccessBlock HeadBucket HeadObject ListBucketAnalyticsConfigurations
    ListBucketIntelligentTieringConfigurations ListBucketInventoryConfigurations
    ListBucketMetricsConfigurations ListBuckets ListMultipartUploads ListObjectAnnotations ListObjectVersions
    ListObjects ListObjectsV2 ListParts PutBucketAbac PutBucketAccelerateConfiguration PutBucketAcl
    PutBucketAnalyticsConfiguration PutBucketCors PutBucketDefaultStorageClass PutBucketEncryption
    PutBucketIntelligentTieringConfiguration PutBucketInventoryConfiguration PutBucketLifecycle
    PutBucketLifecycleConfiguration PutBucketLogging PutBucketMetricsConfiguration PutBucketNotification
    PutBucketNotificationConfiguration PutBucketOwnershipControls PutBucketPolicy PutBucketReplication
    PutBucketRequestPayment PutBucketTagging PutBucketVersioning PutBucketWebsite PutObject PutObjectAcl
    PutObjectAnnotation PutObjectLegalHold PutObjectLockConfiguration PutObjectRetention PutObjectTagging
    PutPublicAccessBlock RenameObject SelectObjectContent UpdateObjectEncryption UploadPart UploadPartCopy
"""
_METADATA_WRITES = """
    CreateBucketMetadataConfiguration CreateBucketMetadataTableConfiguration
    UpdateBucketMetadataAnnotationTableConfiguration UpdateBucketMetadataInventoryTableConfiguration
    UpdateBucketMetadataJournalTableConfiguration
"""
_NOT_IMPLEMENTED = f"""
    {_METADATA_WRITES} DeleteBucketMetadataConfiguration DeleteBucketMetadataTableConfiguration
    GetBucketMetadataTableConfiguration CreateSession GetObjectTorrent RestoreObject
"""
REFUSED_OPERATIONS = {
    **dict.fromkeys(_NOT_IMPLEMENTED.split(), "501 NotImplemented"),
    # They are signed for the services s3express and s3-object-lambda, and the error says so.
    "ListDirectoryBuckets": "400 AuthorizationHeaderMalformed",
    "WriteGetObjectResponse": "400 AuthorizationHeaderMalformed",
}
OPERATIONS = frozenset({*ANSWERED_OPERATIONS.split(), *REFUSED_OPERATIONS})

# --- groups of operations and of names --------------------------------------------------------------

_WITHOUT_OWNER = (
    "CreateBucket CreateSession ListBuckets ListDirectoryBuckets RenameObject WriteGetObjectResponse"
)
WITH_OWNER = " ".join(OPERATIONS.difference(_WITHOUT_OWNER.split()))
NEW_OBJECTS = "PutObject CopyObject CreateMultipartUpload"
READS = "GetObject HeadObject"
COPIES = "CopyObject UploadPartCopy"
ACLS = "CreateBucket PutBucketAcl PutObjectAcl"
LISTINGS = "ListObjects ListObjectsV2 ListObjectVersions"
WITH_DIGEST = f"""
    {_METADATA_WRITES} PutBucketAbac PutBucketAcl PutBucketCors PutBucketDefaultStorageClass
    PutBucketEncryption PutBucketLifecycle PutBucketLogging PutBucketNotification PutBucketOwnershipControls
    PutBucketPolicy PutBucketReplication PutBucketRequestPayment PutBucketTagging PutBucketVersioning
    PutBucketWebsite PutObject PutObjectAcl PutObjectAnnotation PutObjectLegalHold PutObjectLockConfiguration
    PutObjectRetention PutObjectTagging PutPublicAccessBlock UpdateObjectEncryption UploadPart
"""
WITH_ALGORITHM = f"""
    {WITH_DIGEST} DeleteObjects PutBucketAccelerateConfiguration PutBucketLifecycleConfiguration RestoreObject
"""
WITH_VERSION = f"""
    {READS} DeleteObject DeleteObjectAnnotation DeleteObjectTagging GetObjectAcl GetObjectAnnotation
    GetObjectAttributes GetObjectLegalHold GetObjectRetention GetObjectTagging ListObjectAnnotations
    PutObjectAcl PutObjectAnnotation PutObjectLegalHold PutObjectRetention PutObjectTagging RestoreObject
    UpdateObjectEncryption
"""
WITH_PAYER = f"""
    {NEW_OBJECTS} {READS} {LISTINGS} AbortMultipartUpload CompleteMultipartUpload DeleteObject
    DeleteObjectAnnotation DeleteObjects GetBucketAccelerateConfiguration GetObjectAcl GetObjectAnnotation
    GetObjectAttributes GetObjectLegalHold GetObjectRetention GetObjectTagging GetObjectTorrent GetPart
    ListMultipartUploads ListObjectAnnotations ListParts PutObjectAcl PutObjectAnnotation PutObjectLegalHold
    PutObjectLockConfiguration PutObjectRetention PutObjectTagging RestoreObject UpdateObjectEncryption
    UploadPart UploadPartCopy
"""
WITH_CUSTOMER_KEY = f"""
    {NEW_OBJECTS} {READS} CompleteMultipartUpload GetObjectAttributes ListParts SelectObjectContent UploadPart
    UploadPartCopy
"""
IDENTIFIED = "{Analytics,IntelligentTiering,Inventory,Metrics}"
CHECKSUMS = "x-amz-checksum-{crc32,crc32c,crc64nvme,md5,sha1,sha256,sha512,xxhash3,xxhash64,xxhash128}"
SSE = "x-amz-server-side-encryption"
FORWARDED = f"""
    accept-ranges Cache-Control Content-{{Disposition,Encoding,Language,Range,Type}} ETag Expires
    Last-Modified {CHECKSUMS} x-amz-{{delete-marker,expiration,missing-meta,mp-parts-count}}
    x-amz-object-lock-{{legal-hold,mode,retain-until-date}} x-amz-{{replication-status,request-charged}}
    {SSE}{{,-aws-kms-key-id,-bucket-key-enabled,-customer-algorithm,-customer-key-MD5}}
    x-amz-{{restore,storage-class,tagging-count,version-id}}
"""

PAST = "Sat, 01 Jan 2000 00:00:00 GMT"
FUTURE = "Fri, 01 Jan 2100 00:00:00 GMT"
FAILED = "412 PreconditionFailed"
INVALID = Fails("invalid!", "400 InvalidArgument")
INVALID_REQUEST = Fails("invalid!", "400 InvalidRequest")

# --- the table. In names and operations, ``a{b,c}`` means ``ab ac`` ---------------------------------

HEADERS = (
    # Refused
    refused("x-amz-write-offset-bytes", "PutObject", "6"),
    refused("x-amz-object-lock-event-hold", NEW_OBJECTS, "ON"),
    refused("x-amz-object-lock-event-hold-duration-{days,years}", NEW_OBJECTS, "1"),
    refused("x-amz-if-match-size", "DeleteObject", "1"),
    refused("x-amz-if-match-last-modified-time", "DeleteObject", PAST),
    refused("x-amz-mfa", "DeleteObject DeleteObjects PutBucketVersioning", "device 123456"),
    refused_with_operation("x-amz-create-session-mode", "CreateSession"),
    refused_with_operation(
        "x-amz-request-{route,token} x-amz-fwd-{status,error-code,error-message}", "WriteGetObjectResponse"
    ),
    refused_with_operation(
        " ".join(f"x-amz-fwd-header-{name}" for name in FORWARDED.split()), "WriteGetObjectResponse"
    ),
    # Ignored
    ignored(
        "x-amz-bucket-object-lock-token",
        "PutBucketReplication PutObjectLockConfiguration",
        "It only permits object lock in an existing bucket, which needs no token here.",
    ),
    ignored(
        "x-amz-confirm-remove-self-bucket-access",
        "PutBucketPolicy",
        "It only confirms a policy that locks its author out. The owner can always replace a policy.",
    ),
    ignored(
        "x-amz-optional-object-attributes",
        LISTINGS,
        "RestoreStatus exists only for restored objects. Only stores for tests have them, and honour it.",
    ),
    # Rights
    honoured("x-amz-expected-bucket-owner", WITH_OWNER, Fails("111111111111", "403 AccessDenied")),
    honoured("x-amz-source-expected-bucket-owner", COPIES, Fails("111111111111", "403 AccessDenied")),
    honoured("x-amz-request-payer", WITH_PAYER, TestedIn("tests/protocol/model/test_members.py")),
    honoured(
        "x-amz-acl x-amz-grant-{full-control,read,read-acp,write-acp}", f"{ACLS} {NEW_OBJECTS}", INVALID
    ),
    honoured("x-amz-grant-write", ACLS, INVALID),
    # Conditions
    honoured(
        "If-Match",
        f"{READS} PutObject CopyObject CompleteMultipartUpload DeleteObject RenameObject",
        Fails('"other"', FAILED),
    ),
    honoured(
        "If-None-Match", "PutObject CopyObject CompleteMultipartUpload RenameObject", Fails("*", FAILED)
    ),
    honoured("If-None-Match", READS, Fails("*", "304")),
    honoured("If-Modified-Since", READS, Fails(FUTURE, "304")),
    honoured("If-Modified-Since", "RenameObject", Fails(FUTURE, FAILED)),
    honoured("If-Unmodified-Since", f"{READS} RenameObject", Fails(PAST, FAILED)),
    *(
        honoured(f"x-amz-{source}-source-if-{condition}", operations, Fails(value, FAILED))
        for source, operations in {"copy": COPIES, "rename": "RenameObject"}.items()
        for condition, value in {
            "match": '"other"',
            "none-match": "*",
            "modified-since": FUTURE,
            "unmodified-since": PAST,
        }.items()
    ),
    honoured("x-amz-object-if-match", "{Put,Delete}ObjectAnnotation", Fails('"other"', FAILED)),
    honoured("x-amz-if-match-initiated-time", "AbortMultipartUpload", Fails(PAST, FAILED)),
    honoured("x-amz-mp-object-size", "CompleteMultipartUpload", Fails("1", "400 InvalidRequest")),
    # Digests
    honoured(
        "Content-Length",
        "PutObject UploadPart WriteGetObjectResponse",
        TestedIn("tests/protocol/wire/error_rows_of_content.py"),
    ),
    honoured("Content-MD5", WITH_DIGEST, Fails("A" * 22 + "==", "400 BadDigest")),
    honoured("x-amz-sdk-checksum-algorithm", WITH_ALGORITHM, INVALID_REQUEST),
    honoured(CHECKSUMS, "PutObject UploadPart PutObjectAnnotation", Fails(wrong_checksum, "400 BadDigest")),
    # If the upload has an algorithm, the others are refused.
    honoured(CHECKSUMS, "CompleteMultipartUpload", TestedIn("tests/protocol/model/test_members.py")),
    honoured("x-amz-checksum-algorithm", "CopyObject CreateMultipartUpload", INVALID_REQUEST),
    honoured("x-amz-checksum-type", "{Create,Complete}MultipartUpload", INVALID_REQUEST),
    honoured("x-amz-checksum-mode", f"{READS} GetObjectAnnotation GetPart", Changes("ENABLED")),
    # Properties of a new object. As on AWS, CopyObject takes most of them only with the directive REPLACE.
    honoured("Cache-Control Content-{Disposition,Encoding,Language,Type}", NEW_OBJECTS, Stored("value")),
    honoured("Expires", NEW_OBJECTS, Stored(FUTURE)),
    honoured("x-amz-meta-", f"{NEW_OBJECTS} WriteGetObjectResponse", Stored("value")),
    honoured("x-amz-website-redirect-location", NEW_OBJECTS, Stored("/other")),
    honoured("x-amz-storage-class", NEW_OBJECTS, Stored("ONEZONE_IA")),
    honoured("x-amz-tagging", NEW_OBJECTS, Fails("a=1&a=2", "400 InvalidArgument")),
    honoured("x-amz-object-lock-legal-hold", NEW_OBJECTS, Stored("ON")),
    honoured("x-amz-object-lock-{mode,retain-until-date}", NEW_OBJECTS, INVALID),
    honoured(
        "x-amz-bypass-governance-retention",
        "DeleteObject DeleteObjects PutObjectRetention",
        TestedIn("plugins/testing/src/bleepstore_testing/kits/s3/areas/object_locks.py"),
    ),
    # Encryption. A bucket key changes only a label, and only together with ``aws:kms``.
    honoured(SSE, f"{NEW_OBJECTS} CreateSession", Stored("aws:kms")),
    honoured(f"{SSE}-{{aws-kms-key-id,context,bucket-key-enabled}}", f"{NEW_OBJECTS} CreateSession", INVALID),
    honoured(
        f"{SSE}-customer-{{algorithm,key,key-MD5}}", WITH_CUSTOMER_KEY, Fails("AES256", "400 InvalidArgument")
    ),
    honoured(
        "x-amz-copy-source-server-side-encryption-customer-{algorithm,key,key-MD5}",
        COPIES,
        Fails("AES256", "400 InvalidArgument"),
    ),
    # Copies and renames
    honoured("x-amz-copy-source", COPIES, Fails("missing/key", "404 NoSuchBucket")),
    honoured("x-amz-copy-source-range", "UploadPartCopy", INVALID),
    honoured("x-amz-{metadata,tagging,object-annotation}-directive", "CopyObject", INVALID),
    honoured("x-amz-rename-source", "RenameObject", Fails("missing", "404 NoSuchKey")),
    honoured("x-amz-client-token", "RenameObject", Fails("x" * 65, "400 InvalidArgument")),
    # Reads
    honoured("Range", f"{READS} GetPart", Changes("bytes=1-2")),
    honoured("x-amz-object-attributes x-amz-{max-parts,part-number-marker}", "GetObjectAttributes", INVALID),
    # Buckets
    honoured("x-amz-bucket-{namespace,object-lock-enabled} x-amz-object-ownership", "CreateBucket", INVALID),
    honoured("x-amz-transition-default-minimum-object-size", "PutBucketLifecycleConfiguration", INVALID),
    honoured(
        "x-amz-skip-destination-validation",
        "PutBucketNotificationConfiguration",
        TestedIn("plugins/features/tests/notifications/test_whole_server.py"),
    ),
)

PARAMETERS = (
    refused_with_operation("max-directory-buckets", "ListDirectoryBuckets"),
    # The target of a request
    honoured("versionId", WITH_VERSION, INVALID),
    honoured(
        "uploadId",
        "{Abort,Complete}MultipartUpload GetPart ListParts UploadPart UploadPartCopy",
        Fails("missing", "404 NoSuchUpload"),
    ),
    honoured("partNumber", f"{READS} GetPart UploadPart UploadPartCopy", INVALID),
    honoured("annotationName", "{Get,Put,Delete}ObjectAnnotation", Fails("!", "400 InvalidAnnotationName")),
    honoured("id", f"{{Get,Delete}}Bucket{IDENTIFIED}Configuration", Fails("x", "404 NoSuchConfiguration")),
    honoured("id", f"PutBucket{IDENTIFIED}Configuration", Fails("x", "400 MalformedXML")),
    honoured(
        "response-{cache-control,content-{disposition,encoding,language,type}}", READS, Changes("value")
    ),
    honoured("response-expires", READS, Changes(FUTURE)),
    # Listings
    honoured("prefix", f"{LISTINGS} ListMultipartUploads ListBuckets", Changes("z")),
    honoured("delimiter", f"{LISTINGS} ListMultipartUploads", Changes("e")),
    honoured("encoding-type", f"{LISTINGS} ListMultipartUploads", INVALID),
    honoured("max-keys", LISTINGS, INVALID),
    honoured("marker", "ListObjects", Changes("z")),
    honoured("start-after", "ListObjectsV2", Changes("z")),
    honoured("fetch-owner", "ListObjectsV2", Changes("true")),
    honoured("key-marker", "ListObjectVersions ListMultipartUploads", Changes("z")),
    honoured("version-id-marker", "ListObjectVersions", INVALID),
    honoured("upload-id-marker", "ListMultipartUploads", Changes("z")),
    honoured("max-uploads", "ListMultipartUploads", INVALID),
    honoured("max-parts part-number-marker", "ListParts", INVALID),
    honoured("max-buckets", "ListBuckets", INVALID),
    honoured("bucket-region", "ListBuckets", Changes("eu-west-1")),
    honoured("annotation-prefix", "ListObjectAnnotations", Changes("z")),
    honoured("max-annotation-results", "ListObjectAnnotations", INVALID),
    honoured(
        "continuation-token",
        f"List{{,Directory}}Buckets ListBucket{IDENTIFIED}Configurations ListObjectAnnotations ListObjectsV2",
        INVALID,
    ),
)

VERDICTS = [
    (place, name, operation, verdict)
    for place, rows in (("header", HEADERS), ("parameter", PARAMETERS))
    for row in rows
    for name, operation, verdict in row
]
"""One entry for each member."""
