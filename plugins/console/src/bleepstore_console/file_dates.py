"""The date of the file that an object was made from. Uploads write it, and archives read it.

The date is in the object's metadata as ``mtime``, in seconds since 1970, as rclone writes and reads it:
https://rclone.org/s3/#modification-times-and-hashes
"""

DATE = "mtime"
