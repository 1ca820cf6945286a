"""The plugin host. Begin with ``discovery``, which finds plugins and checks their API versions.

``hooks`` calls them. ``name_owners`` refuses a plugin that has the name of another one's command, setting or
operation.
"""
