"""Rights of users, for all buckets, one bucket or a folder, as in ``bleepstore user add --rights``."""

from bleepstore.auth.users.built_in_policies import (
    RIGHTS,
    bucket_and_folder,
    call_to_grant,
    granted_rights,
    rights_in,
    statements,
)
from bleepstore.client._similar_folders import MissingFolder, missing_folder
from bleepstore.http.wildcards import matching_names
from bleepstore.user_input.strict_json import InvalidJson, is_nested_too_deeply, read_json

__all__ = [
    "RIGHTS",
    "InvalidJson",
    "MissingFolder",
    "bucket_and_folder",
    "call_to_grant",
    "granted_rights",
    "is_nested_too_deeply",
    "matching_names",
    "missing_folder",
    "read_json",
    "rights_in",
    "statements",
]
