"""The conformance kits: tests that a plugin inherits, or that run against any S3 server."""

import sys

_KITS = (
    "key_providers",
    "metadata",
    "native_storage",
    "notifications",
    "plugin_hygiene",
    "s3",
    "scrubbed_storage",
    "storage",
)

# pytest shows the values of a failed assertion only in the modules that are registered for it.
# `bleepstore conformance --help` must work without pytest, so this file does not import it.
_pytest = sys.modules.get("pytest")
if _pytest is not None:
    _pytest.register_assert_rewrite(*(f"{__name__}.{kit}" for kit in _KITS))
