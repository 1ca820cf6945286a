"""The storage backend ``files``: each folder is a bucket, and each file an object."""
