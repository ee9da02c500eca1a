# Added to alerts.yaml with backup.follow if the image is older than 0.5.0. MAX_LAG is backup.maxLagSeconds.
- alert: SkeinArchiveBehind
  # The follower reports to the primaries, so this also fires if it is not running, or has never reported.
  expr: time() - max(skein_last_archived_timestamp_seconds{SERIES}) > MAX_LAG
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: The archive of NAME is more than MAX_LAG seconds behind
    description: Later changes cannot be restored. The log of Deployment NAME-follower gives the reason.
