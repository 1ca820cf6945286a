"""The plugin host. Begin with ``discovery``, which finds plugins and checks their API versions.

``hooks`` calls them. ``name_claims`` resolves conflicts between the names of their commands or settings.
"""
