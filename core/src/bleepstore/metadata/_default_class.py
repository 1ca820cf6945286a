"""How a store records the default storage class of a bucket."""

TIERING_BY_DEFAULT = "tiering-by-default"
"""A bucket with this empty document has the default INTELLIGENT_TIERING, and any other has STANDARD. S3 has
no third default, so a write does not need to read a document."""
DEFAULT_CLASS_LEVEL = 19
"""Feature level of that document, and of bucket policies with one of ``policy_level.NEW_ACTIONS``."""
DEFAULT_CLASS_LEVEL_DOCUMENT = f"level/{DEFAULT_CLASS_LEVEL}"
"""A ``PutIamDocuments`` that has this empty document needs that level."""
