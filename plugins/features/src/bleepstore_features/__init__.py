"""The features of BleepStore. Each folder except ``shared`` is a plugin, which ``plugins.disabled`` can name.

The core imports no feature, and no feature imports another one. :mod:`bleepstore.app.feature` has their base
class and describes the files of a folder.
"""
