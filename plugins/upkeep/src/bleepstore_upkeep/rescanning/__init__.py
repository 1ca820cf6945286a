"""Compares the metadata of a gateway or a served folder with its storage, and updates the metadata.

``scanner.py`` is the task that scans a served folder continuously. ``row_pruner.py`` removes the stale rows
of a served bucket, and ``restore_rescan.py`` rescans a restored gateway once.
``Rescan`` of ``rescan.py`` needs only the services and a receiver of its findings. It prints nothing, so a
command or a background task can run it. The plugin ``transfer`` has the command ``bleepstore rescan``.
"""
