"""``bleepstore server``: starts the server from the command line and the variables of MinIO."""
