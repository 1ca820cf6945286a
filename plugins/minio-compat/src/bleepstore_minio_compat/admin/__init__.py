"""MinIO's admin API below ``/minio/admin/v3/``, for ``mc admin`` and the libraries, on top of IAM.

Authority: the client libraries (https://pkg.go.dev/github.com/minio/madmin-go/v3, ``minio.minioadmin``) and
the replies of MinIO RELEASE.2025-01-20.
"""
