"""MinIO's admin API, which ``mc admin`` calls."""
