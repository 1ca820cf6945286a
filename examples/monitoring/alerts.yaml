groups:
  - name: bleepstore
    rules:
      - alert: BleepStoreDown
        expr: up{job="bleepstore"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not responding."
      - alert: BleepStoreProblem
        expr: max by (job, kind, severity, node) (bleepstore_problems{kind!~"backup-(failed|overdue)"}) > 0
        for: 1m
        annotations:
          summary: "The store reports the problem {{ $labels.kind }}. Run `bleepstore status`."
      - alert: BleepStoreBackupFailed
        expr: max by (job, node) (bleepstore_problems{kind="backup-failed"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A backup has failed. Run `bleepstore status`."
      - alert: BleepStoreBackupOverdue
        expr: max by (job, node) (bleepstore_problems{kind="backup-overdue"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The scheduled backup is overdue. Run `bleepstore status`."
      - alert: BleepStoreErrors
        expr: >-
          sum by (instance) (rate(bleepstore_requests_total{status="5xx"}[5m]))
          / sum by (instance) (rate(bleepstore_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is failing {{ $value | humanizePercentage }} of all requests with a server error. See its log."
      - alert: BleepStoreDiskFull
        expr: >-
          bleepstore_storage_disk_free_bytes / bleepstore_storage_disk_bytes < 0.1
          or bleepstore_metadata_disk_free_bytes / bleepstore_metadata_disk_bytes < 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} free space left on a disk. When the disk is full, writes fail with 507."
      - alert: BleepStoreDiskMissing
        expr: bleepstore_disk_present == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk {{ $labels.path }} on {{ $labels.instance }} is missing. Run `bleepstore status`."
      - alert: BleepStoreWritesWait
        expr: min_over_time(bleepstore_metadata_queued_commands[5m]) > 500
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is receiving more writes than its disk can sync. {{ $value }} writes are waiting."
      - alert: BleepStoreNodeOut
        expr: bleepstore_metadata_members_in_service < bleepstore_metadata_members
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Only {{ $value }} cluster nodes are in service. Run `bleepstore cluster status`."
      - alert: BleepStoreEventsWait
        expr: bleepstore_target_lag_seconds > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Events have been waiting for notification target {{ $labels.target }} for {{ $value | humanizeDuration }}. Run `bleepstore events status`."
      - alert: BleepStoreReplicationBehind
        expr: >-
          max by (job, bucket, rule, target)
          (bleepstore_replication_failed_versions > 0 or bleepstore_replication_lag_seconds > 900)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Replication of bucket {{ $labels.bucket }} to {{ $labels.target }} has failed versions or is more than 15 minutes behind. Run `bleepstore replication status`."
