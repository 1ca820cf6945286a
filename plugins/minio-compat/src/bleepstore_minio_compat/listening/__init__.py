"""``mc watch`` and ``listen_bucket_notification``. See ``docs/listening.md``."""
