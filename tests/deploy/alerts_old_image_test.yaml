# For promtool: the alerts about backups with an image before 0.5.0.
rule_files: [rules.yaml]
tests:
  - name: one backup after 50 minutes, then a restart; the limit is an hour
    interval: 1m
    input_series:
      - {series: 'redis_db_keys{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",db="db0"}', values: '5x130'}
      - {series: 'skein_last_backup_timestamp_seconds{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x49 3000x9 0x70'}
    alert_rule_test:
      - {eval_time: 105m, alertname: SkeinBackupTooOld}
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing",alertname="SkeinBackupTooOld"})
        eval_time: 120m
        exp_samples: [{labels: '{}', value: 1}]
  - name: the follower reports for 20 minutes, and then stops
    interval: 1m
    input_series:
      - {series: 'skein_last_archived_timestamp_seconds{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0+60x20 1200x20'}
      - {series: 'skein_last_archived_timestamp_seconds{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-1"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 21m, alertname: SkeinArchiveBehind}
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing",alertname="SkeinArchiveBehind"})
        eval_time: 30m
        exp_samples: [{labels: '{}', value: 1}]
