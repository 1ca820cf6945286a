"""The operations of the kernel and of all features, and the shapes of their XML bodies.

Tests compare them with the SDK's model, and the programs in this folder write them to generated files.
"""

from __future__ import annotations

from importlib import import_module
from pkgutil import iter_modules

import bleepstore_features
from bleepstore.admin_calls import CallSpec
from bleepstore.s3 import table
from bleepstore.s3.bucket.configuration import Configuration
from bleepstore.s3.router import OperationTable
from bleepstore.xml import shapes
from bleepstore_admin.plugin import plugin as admin_plugin
from bleepstore_backend_local.plugin import plugin as local_plugin
from bleepstore_testing.plugin import plugin as rehearsal
from bleepstore_upkeep.keys.plugin import plugin as keys_plugin

_NAMES = [name for _, name, _ in iter_modules(bleepstore_features.__path__) if name != "shared"]
FEATURES = sorted(
    (rehearsal, *(import_module(f"bleepstore_features.{name}.plugin").plugin for name in _NAMES)),
    key=lambda feature: feature.name,
)
_OF_FEATURES = [configuration for feature in FEATURES for configuration in feature.configurations()]
CONFIGURATIONS = (*table.CONFIGURATIONS, *(c for c in _OF_FEATURES if isinstance(c, Configuration)))
IDENTIFIED_CONFIGURATIONS = (
    *table.IDENTIFIED_CONFIGURATIONS,
    *(c for c in _OF_FEATURES if not isinstance(c, Configuration)),
)
ROWS = OperationTable(
    (*table.ROWS, *(row for configuration in _OF_FEATURES for row in configuration.rows))
).rows

REQUESTS: dict[str, type] = {
    **{f"Put{c.noun}": c.shape for c in CONFIGURATIONS if c.shape is not None},
    **{f"Put{c.noun}": c.shape for c in IDENTIFIED_CONFIGURATIONS},
    "CompleteMultipartUpload": shapes.CompleteMultipartUpload,
    "CreateBucket": shapes.CreateBucketConfiguration,
    "DeleteObjects": shapes.Delete,
    "PutBucketAcl": shapes.AccessControlPolicy,
    "PutObjectAcl": shapes.AccessControlPolicy,
    "PutObjectLegalHold": shapes.LegalHold,
    "PutObjectRetention": shapes.Retention,
    "PutObjectTagging": shapes.Tagging,
    "UpdateObjectEncryption": shapes.ObjectEncryption,
}
"""XML bodies of requests, by operation."""

REPLIES: dict[str, type] = {
    **{f"Get{c.noun}": c.shape for c in CONFIGURATIONS if c.shape is not None},
    **{f"Get{c.noun}": c.shape for c in IDENTIFIED_CONFIGURATIONS},
    **{f"List{c.noun}s": c.listing for c in IDENTIFIED_CONFIGURATIONS},
    "CompleteMultipartUpload": shapes.CompleteMultipartUploadResult,
    "CopyObject": shapes.CopyObjectResult,
    "CreateMultipartUpload": shapes.InitiateMultipartUploadResult,
    "DeleteObjects": shapes.DeleteResult,
    "GetBucketAcl": shapes.AccessControlPolicy,
    "GetBucketLocation": shapes.LocationConstraint,
    "GetBucketPolicyStatus": shapes.PolicyStatus,
    "GetObjectAcl": shapes.AccessControlPolicy,
    "GetObjectAttributes": shapes.GetObjectAttributesResponse,
    "GetObjectLegalHold": shapes.LegalHold,
    "GetObjectRetention": shapes.Retention,
    "GetObjectTagging": shapes.Tagging,
    "ListBuckets": shapes.ListAllMyBucketsResult,
    "ListMultipartUploads": shapes.ListMultipartUploadsResult,
    "ListObjectAnnotations": shapes.ListObjectAnnotationsOutput,
    "ListObjectVersions": shapes.ListVersionsResult,
    "ListObjects": shapes.ListBucketResult,
    "ListObjectsV2": shapes.ListBucketResult,
    "ListParts": shapes.ListPartsResult,
    "PutObjectAnnotation": shapes.PutObjectAnnotationOutput,
    "UploadPartCopy": shapes.CopyPartResult,
}
"""XML bodies of replies, by operation."""


def admin_calls() -> list[CallSpec]:
    """The calls of the kernel, of the local backend and of all features."""
    plugins = (admin_plugin, keys_plugin, local_plugin, *FEATURES)
    return [call for plugin in plugins for call in plugin.bleepstore_admin_calls()]
