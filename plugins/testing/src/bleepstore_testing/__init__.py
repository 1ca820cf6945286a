"""The test server, its fixtures, the conformance kits and the plugin templates.

Users import them from ``bleepstore.testing``. Every server imports this file, so it imports nothing.
"""
