"""The conformance kit of storage backends that can be scrubbed: see ``bleepstore.testing.storage``."""

from bleepstore_testing.kits.scrubbed_storage import ScrubbedStorageKit

__all__ = ["ScrubbedStorageKit"]
