# Clients that are programs, as conda-forge builds them.
channels: [conda-forge]
dependencies:
  - awscli=2.36.47
  - litestream=0.5.10
  - minio-client=2025.08.13.08.35.41
  - opentofu=1.11.5
  - rclone=1.73.3
  - restic=0.18.1
  - s5cmd=2.3.0
