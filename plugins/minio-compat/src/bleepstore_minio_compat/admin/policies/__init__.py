"""MinIO's policies: the built-in ones, those of keys, and the admin calls for them."""
