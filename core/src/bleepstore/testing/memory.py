"""A storage backend in memory: the smallest implementation of the contract for opaque layout.

Use it in tests of code that needs a storage backend, and as an example of the contract. Its data is in a
:class:`Memory`, which outlives the backend as a disk would.
"""

from bleepstore_testing.memory_backends.memory import Memory, MemoryBackend, MemoryReader, MemoryStaged

__all__ = ["Memory", "MemoryBackend", "MemoryReader", "MemoryStaged"]
