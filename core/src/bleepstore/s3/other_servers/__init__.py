"""The rules for requests that were written for, or come from, another server.

- ``foreign_*``: refuses the unknown headers and query names of a later S3, MinIO and Tigris.
- ``minio_*`` and ``key_spellings``: MinIO's behavior, and the spellings of keys.
- ``replica_*``: the replicas that another BleepStore sends.
"""
