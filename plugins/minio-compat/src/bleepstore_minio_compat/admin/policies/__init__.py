"""MinIO's policies: their dialect, the built-in policies, and the admin calls for them."""
