"""Names of documents that a server needs without the code that reads these documents."""

LIFECYCLE = "lifecycle"
KEEP_DELETED = "keep-deleted"
RESCAN = "rescan"
"""An empty document among those of IAM. A restored gateway has it until a rescan has finished."""
