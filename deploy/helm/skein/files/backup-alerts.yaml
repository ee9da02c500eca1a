# Added to alerts.yaml if backups are scheduled and the image is older than 0.5.0. HOURS is backup.maxAgeHours.
- alert: SkeinBackupTooOld
  # A node forgets the time when it restarts. A cluster that is newer than the limit, or has no keys, needs no backup.
  expr: >-
    time() - max(max_over_time(skein_last_backup_timestamp_seconds{SERIES}[HOURSh])) > HOURS * 3600
    and on () (max(redis_db_keys{SERIES}) > 0) and on () (max(redis_db_keys{SERIES} offset HOURSh) > 0)
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: NAME has had no complete backup for HOURS hours
    description: The logs of the Jobs of CronJob NAME-backup give the reason.
