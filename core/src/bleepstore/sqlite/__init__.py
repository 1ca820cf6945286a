"""The built-in metadata engine: a deterministic state machine over SQLite, and the processes that run it.

Begin with ``engine``. Its ``writer`` applies commands, and ``reads`` answers queries through ``reader`` and
``scan``. Plugins import most modules at this level. ``specs/metadata-schema.md`` describes the database. ::

    apply/          the state machine. Other engines that apply the same commands use it too
    ddl/            the tables. ``schema`` creates them, and ``rows`` converts their rows
    listings/       pages and searches of keys and versions
    feature_reads/  the reads of features and of background tasks
    checksums/      the checksums of rows. ``integrity`` and ``row_checks`` check a whole database
    concurrency/    the writer's socket, the states that workers still read, the threads that prefetch
    files/          the write-ahead log, file modes and full disks. See also ``checkpoints``, ``wal_damage``
    maintenance/    metrics, and the work that completes or repairs rows
    salvaging/      builds a new database from a damaged one

The rest of the core does not import the engine. It gets ``_kernel_answers`` through the entry point.

Apart from S3's CopyObject, "copy" has three meanings:

- A copy of a *bucket* is a snapshot or a fork: ``apply/copied_rows`` and each ``copy_*`` in this package.
- A copy of the *database* is a file, such as a backup. ``copying`` makes one, and ``snapshot`` reads one.
- A copy of a bucket's *versions* is a temporary file for inventory reports: ``listings/version_copy_file``.
"""
