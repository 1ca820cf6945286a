"""What users of MinIO expect: its command line, ``mc admin``, listening for events, and its volumes."""
