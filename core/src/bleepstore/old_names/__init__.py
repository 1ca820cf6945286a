"""Old names of modules and settings, which continue to work.

``renamed_modules`` and ``renamed_settings`` list them. ``forwarding`` keeps the names of modules that have
left the core. The other files are the modules of version 1 of the plugin API, which plugins import as
``bleepstore.NAME``.
"""
