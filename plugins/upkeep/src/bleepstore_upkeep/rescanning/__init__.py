"""Compares the metadata of a gateway with its storage, and updates the metadata.

``Rescan`` of ``rescan.py`` needs only the services and a receiver of its findings. It prints nothing, so a
command or a background task can run it. The plugin ``transfer`` has the command ``bleepstore rescan``.
"""
