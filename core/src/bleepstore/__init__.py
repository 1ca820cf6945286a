"""BleepStore: an S3-compatible object store as a microkernel with plugins.

The package holds the contracts that plugins are written against (``plugin``, ``hookspecs``,
``storage``, ``metadata``, ``access``, ``exchange``, ``events``, ``settings``) and the S3 protocol itself.
Plugins are found through the entry-point group ``bleepstore``. ``testing`` only re-exports names of the
bundled plugin with the test tools.
"""

__version__ = "0.9.0"
