"""The volume of a stopped MinIO with one drive."""
