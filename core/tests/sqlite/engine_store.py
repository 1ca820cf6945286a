"""The kit's ``Store`` for an engine that the test has started itself."""

from bleepstore.metadata import MetadataEngine
from bleepstore.testing.metadata import Store


def store_of(engine: MetadataEngine) -> Store:
    store = Store(lambda: engine)
    store.engine = engine
    return store
