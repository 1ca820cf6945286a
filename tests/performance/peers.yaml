# Peers that `make bench` measures beside BleepStore, as conda-forge builds them: run as programs, nothing more.
channels: [conda-forge]
dependencies:
  - garage=2.2.0
  - minio-server=2025.01.20.14.49.07
  - rclone=1.73.3
