"""What is not expected to pass through a gateway, each with its reason; everything else must.

A name is that of the kit (``area::test[parameters]``) or of the smoke test (``smoke::check``); with ``*`` at
its end it stands for all that begin so. A test that is named here and passes is as red as one that fails
and is not: a list that nobody checks hides what is lost.
"""

from __future__ import annotations

from collections.abc import Mapping

_KEY = "objects::test_any_key_is_put_read_listed_and_deleted"

# Upstream takes names of 1,024 bytes (Azure: characters), and prefix and bucket stand before the key.
_ROOM = "a key of 1,024 bytes has no room behind the prefix and the bucket in a name upstream"
_OF_1024_ASCII = {f"{_KEY}['xxxxx*": _ROOM}
_OF_1024_BYTES = {**_OF_1024_ASCII, f"{_KEY}['\\\\xe9*": _ROOM}

_ANY_SCOPE = {
    "errors::test_headers_that_cannot_be_honoured_are_refused_and_nothing_stored[kms]": (
        "Azurite accepts an encryption scope that does not exist"
    )
}
_NAMES = "MinIO refuses names with an empty segment"
_MINIO = {
    f"{_KEY}['/leading']": _NAMES,
    f"{_KEY}['//two']": _NAMES,
    f"{_KEY}['a//b']": _NAMES,
    "copies::test_sources_with_any_key_are_found[//two//]": _NAMES,
    "presigned::test_keys_that_need_encoding[//two//]": _NAMES,
    "virtual_hosts::test_objects_are_put_and_read[//x]": _NAMES,
}

# SeaweedFS takes keys for paths of files, and what ends with a slash for a folder.
_FOLDER = "SeaweedFS keeps no bytes under a key that ends with a slash"
_PATH = "SeaweedFS has no object `a` beside `a/b` or `a/`"
_SLASHES = "SeaweedFS takes `a//b` and `a\\b` for `a/b`: the gateway refuses to overwrite one by the other"
_SEAWEEDFS = {
    f"{_KEY}['/leading']": _SLASHES,
    f"{_KEY}['//two']": _SLASHES,
    f"{_KEY}['a//b']": _SLASHES,
    f"{_KEY}['back*": _SLASHES,
    "virtual_hosts::test_objects_are_put_and_read[//x]": _SLASHES,
    f"{_KEY}['dir/']": _FOLDER,
    f"{_KEY}['trailing/']": _FOLDER,
    "objects::test_a_folder_marker_keeps_its_content_type_and_body": _FOLDER,
    "copies::test_sources_with_any_key_are_found[//two//]": _FOLDER,
    "presigned::test_keys_that_need_encoding[//two//]": _FOLDER,
    "virtual_hosts::test_objects_are_put_and_read[dir/]": _FOLDER,
    "virtual_hosts::test_a_bucket_with_dots_is_addressed": _FOLDER,
    "objects::test_key_its_marker_and_keys_below_it_are_separate_objects": _PATH,
    "listing::test_keys_are_listed_in_the_order_of_their_utf8_bytes*": _PATH,
    "listing::test_a_common_prefix_counts_once_and_is_on_one_page_only*": _PATH,
}

_NO_VERSIONS = {
    "versioning::*": "upstream keeps one object under each name: PutBucketVersioning answers 501",
    "object_locks::*": "without versions there is no object lock",
    "lifecycle::test_rule_that_expires_objects_before_they_move_is_refused*": "upstream has its own classes",
}

_HIDDEN_PARTS = {
    "part_reads::test_parts_of_an_unfinished_upload_are_read": "the backend reads no part before completion",
}
_CLOUD = {**_NO_VERSIONS, **_HIDDEN_PARTS}

# A served folder has the limits of each gateway, which are above, and these.
_ONE_NAME = "a file `a` cannot exist next to a folder `a`, so the key `a` excludes `a/` and `a/b`"
_CREATES = "the second account calls CreateBucket, which in a folder is denied to all except the first one"
_OWNER = "the owner of the bucket must be denied, but in a folder it is the administrator of the server"
_FILES = {
    "objects::test_key_its_marker_and_keys_below_it_are_separate_objects": _ONE_NAME,
    "listing::test_key_is_listed_next_to_the_folder_of_its_name*": _ONE_NAME,
    "listing::test_keys_are_listed_in_the_order_of_their_utf8_bytes*": _ONE_NAME,
    "listing::test_a_common_prefix_counts_once_and_is_on_one_page_only*": _ONE_NAME,
    "buckets::test_bucket_name_of_another_account_is_taken": _CREATES,
    "buckets::test_accounts_see_their_own_buckets_alone": _CREATES,
    "copies::test_the_source_of_a_copy_is_authorized_too": _CREATES,
    "acls::TestAnotherAccount::test_permission_to_read_an_object_excludes_its_tags": _CREATES,
    "acls::TestAnotherAccount::test_write_on_the_bucket_allows_puts_owned_by_the_writer": _OWNER,
    "controls::test_the_bucket_owner_owns_and_reads_everything_where_that_is_enforced": _OWNER,
    "controls::test_restrict_public_buckets_gives_the_owner_no_foreign_object": _OWNER,
}

_ONLY = "with --as-bucket, CreateBucket of another name gets 400"
_STAYS = "with --as-bucket, the bucket is the served folder, and DeleteBucket gets 400"
AS_BUCKET: Mapping[str, str] = {
    **_FILES,
    **_NO_VERSIONS,
    "buckets::test_create_answers_with_the_location_of_the_bucket": _ONLY,
    "buckets::test_names_within_the_rules_are_accepted*": _ONLY,
    "buckets::test_buckets_are_listed_by_prefix": _ONLY,
    "buckets::test_buckets_are_listed_in_pages": _ONLY,
    "buckets::test_tags_given_at_creation_are_the_buckets_tags": _ONLY,
    "copies::test_a_copy_goes_from_bucket_to_bucket": _ONLY,
    "acls::TestAnotherAccount::test_another_account_copies_a_source_that_it_may_read": _ONLY,
    "acls::TestAnotherAccount::test_another_account_copies_no_part_of_an_unreadable_source": _ONLY,
    "controls::test_ownership_is_chosen_with_the_bucket_or_later*": _ONLY,
    "post_forms::test_unsigned_form_needs_a_publicly_writable_bucket": _ONLY,
    "virtual_hosts::test_a_bucket_with_dots_is_addressed": _ONLY,
    "buckets::test_deleted_bucket_is_gone": _STAYS,
    "buckets::test_a_bucket_with_an_object_is_not_deleted": _STAYS,
    "buckets::test_a_deleted_bucket_can_be_made_again_and_is_empty": _STAYS,
    "multipart::test_a_bucket_with_pending_uploads_only_is_deleted": _STAYS,
    "virtual_hosts::test_a_bucket_is_made_and_removed": _STAYS,
}
"""A folder that is served as one bucket. ``tests/modes/folders/one_bucket_kit.py`` runs the kit there."""

PINS: Mapping[str, Mapping[str, str]] = {
    "local": {},
    "memory-native": _CLOUD,
    "files": {**_FILES, **_NO_VERSIONS},
    "aws(minio)": {**_OF_1024_BYTES, **_MINIO, **_CLOUD},
    "aws(moto)": {**_OF_1024_BYTES, **_CLOUD},
    "aws(seaweedfs)": {**_OF_1024_BYTES, **_SEAWEEDFS, **_CLOUD},
    "aws(bleepstore)": {**_OF_1024_BYTES, **_CLOUD},
    "gcp(fake-gcs)": {**_OF_1024_BYTES, **_NO_VERSIONS},
    "gcp(strict)": {**_OF_1024_BYTES, **_NO_VERSIONS},
    "azure(azurite)": {**_OF_1024_ASCII, **_CLOUD, **_ANY_SCOPE},
}

_ONE_BUCKET = {name: reason for name, reason in AS_BUCKET.items() if reason in (_ONLY, _STAYS)}
_ONE_BUCKET["copies::test_the_source_of_a_copy_is_authorized_too"] = _ONLY
SERVED_PINS = {name: {**pins, **_ONE_BUCKET} for name, pins in PINS.items()}
"""An existing cloud bucket that is served in place."""
SERVED_PINS["azure(azurite)"] |= {
    'objects::test_any_key_is_put_read_listed_and_deleted["!*\'()@:$,~_-."]': "Azure removes a final dot",
    "objects::test_any_key_is_put_read_listed_and_deleted['back*": "Azure rewrites a backslash",
}
