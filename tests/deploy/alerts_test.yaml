# promtool test rules: each alert fires when it should, and none does on a cluster that is well. The rules are those of release
# kv in namespace shop, with six pods.
rule_files: [rules.yaml]
evaluation_interval: 30s
tests:
  - name: a cluster that is well
    interval: 30s
    input_series:
      - {series: 'redis_up{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'redis_up{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-1"}', values: '1x40'}
      - {series: 'redis_up{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-2"}', values: '1x40'}
      - {series: 'redis_up{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-3"}', values: '1x40'}
      - {series: 'redis_up{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-4"}', values: '1x40'}
      - {series: 'redis_up{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-5"}', values: '1x40'}
      # One node that has lost sight of the others does not make an alert about the cluster.
      - {series: 'redis_cluster_state{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'redis_cluster_state{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-1"}', values: '0x40'}
      - {series: 'redis_connected_slaves{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'redis_connected_slaves{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-3"}', values: '0x40'}
      - {series: 'redis_instance_info{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",role="master"}', values: '1x40'}
      - {series: 'redis_instance_info{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-3",role="slave"}', values: '1x40'}
      - {series: 'redis_master_link_up{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-3"}', values: '1x40'}
      - {series: 'skein_shard_log_ok{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",shard="0"}', values: '1x40'}
      - {series: 'skein_thread_limit_reached{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x40'}
      - {series: 'skein_search_backfills_paused{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x40'}
      - {series: 'skein_lost_records_total{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '7x40'}
      - {series: 'redis_rejected_connections_total{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '7x40'}
      # A cache that is full does what it should.
      - {series: 'redis_memory_used_dataset_bytes{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '99x40'}
      - {series: 'redis_memory_max_bytes{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '100x40'}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop",persistentvolumeclaim="data-kv-skein-0"}', values: '50x40'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop",persistentvolumeclaim="data-kv-skein-0"}', values: '100x40'}
      - {series: 'skein_quorum_state{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",state="on"}', values: '1x40'}
      - {series: 'skein_quorum_state{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",state="starting"}', values: '0x40'}
      - {series: 'skein_quorum_stopped{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x40'}
      - {series: 'skein_quorum_in_sync_copies{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '2x40'}
      - {series: 'skein_quorum_voters{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '5x40'}
      - {series: 'skein_quorum_voters_reachable{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '4x40'}
      - {series: 'skein_quorum_takeovers{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'redis_memory_used_rss_bytes{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '900000000x40'}
      - {series: 'skein_cluster_lost_shards{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x40'}
      - {series: 'skein_cluster_lost_shards_replaced_total{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'skein_aof_disk_wait_seconds{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0.5x40'}
      - {series: 'skein_clock_seconds{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1+30x40'}
      - {series: 'skein_quorum_slow_replicas{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x40'}
      - {series: 'skein_slot_migration_stalled{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",needs="memory"}', values: '0x40'}
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="memory-limit",severity="risk"}', values: '1x40'}
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="mixed-versions",severity="note"}', values: '1x40'}
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="shard-down",severity="problem"}', values: '_x28 1x12'}
      - {series: 'skein_tls_certificate_expiry_timestamp_seconds{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1300000x40'}
    alert_rule_test:
      - {eval_time: 15m, alertname: SkeinClusterDown}
      - {eval_time: 15m, alertname: SkeinAllNodesDown}
      - {eval_time: 15m, alertname: SkeinDoctorProblem}
      - {eval_time: 15m, alertname: SkeinDoctorRisk}
      - {eval_time: 15m, alertname: SkeinCertificateExpiresSoon}
      - {eval_time: 15m, alertname: SkeinCertificateExpiryImminent}
      - {eval_time: 15m, alertname: SkeinDiskHangs}
      - {eval_time: 15m, alertname: SkeinClockWrong}
      - {eval_time: 15m, alertname: SkeinReplicaSlow}
      - {eval_time: 15m, alertname: SkeinMigrationStalled}
      - {eval_time: 15m, alertname: SkeinPodsMissing}
      - {eval_time: 15m, alertname: SkeinPrimaryWithoutReplica}
      - {eval_time: 15m, alertname: SkeinReplicaNotLinked}
      - {eval_time: 15m, alertname: SkeinLogNotWritten}
      - {eval_time: 15m, alertname: SkeinVolumeNearlyFull}
      - {eval_time: 15m, alertname: SkeinMemoryNearlyFull}
      - {eval_time: 15m, alertname: SkeinThreadLimit}
      - {eval_time: 15m, alertname: SkeinBackfillPaused}
      - {eval_time: 15m, alertname: SkeinWritesLost}
      - {eval_time: 15m, alertname: SkeinClientsRefused}
      - {eval_time: 15m, alertname: SkeinQuorumNotInForce}
      - {eval_time: 15m, alertname: SkeinShardStopped}
      - {eval_time: 15m, alertname: SkeinReplicaNotInSync}
      - {eval_time: 15m, alertname: SkeinVoterMajorityAtRisk}
      - {eval_time: 15m, alertname: SkeinTakeover}
      - {eval_time: 15m, alertname: SkeinResidentMemoryHigh}
      - {eval_time: 15m, alertname: SkeinShardLost}
      - {eval_time: 15m, alertname: SkeinShardReplaced}
  - name: a cluster that is not
    interval: 30s
    input_series:
      - {series: 'redis_up{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'redis_up{namespace="shop",app_kubernetes_io_instance="other",pod="other-skein-0"}', values: '1x40'}
      - {series: 'redis_cluster_state{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x40'}
      - {series: 'redis_connected_slaves{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x40'}
      - {series: 'redis_instance_info{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",role="master",maxmemory_policy="noeviction"}', values: '1x40'}
      - {series: 'redis_master_link_up{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-3",master_host="10.0.0.1"}', values: '0x40'}
      - {series: 'skein_shard_log_ok{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",shard="0"}', values: '1x40'}
      - {series: 'skein_shard_log_ok{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",shard="1"}', values: '0x40'}
      - {series: 'skein_thread_limit_reached{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x20 1x20'}
      - {series: 'skein_search_backfills_paused{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x20 1x20'}
      - {series: 'skein_lost_records_total{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x10 5x30'}
      - {series: 'redis_rejected_connections_total{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0+1x40'}
      - {series: 'redis_memory_used_dataset_bytes{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '95x40'}
      - {series: 'redis_memory_max_bytes{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '100x40'}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop",persistentvolumeclaim="data-kv-skein-0"}', values: '10x40'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop",persistentvolumeclaim="data-kv-skein-0"}', values: '100x40'}
      - {series: 'skein_quorum_state{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",state="on"}', values: '0x40'}
      - {series: 'skein_quorum_state{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",state="starting"}', values: '1x40'}
      - {series: 'skein_quorum_stopped{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'skein_quorum_in_sync_copies{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'skein_quorum_voters{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '5x40'}
      - {series: 'skein_quorum_voters_reachable{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '3x40'}
      - {series: 'skein_quorum_takeovers{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x10 1x30'}
      - {series: 'redis_memory_used_rss_bytes{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1000000000x40'}
      - {series: 'skein_cluster_lost_shards{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'skein_cluster_lost_shards_replaced_total{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0x10 1x30'}
      - {series: 'skein_aof_disk_wait_seconds{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '0+30x40'}
      - {series: 'skein_clock_seconds{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '-10+30x40'}
      - {series: 'skein_quorum_slow_replicas{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'skein_slot_migration_stalled{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",needs="memory"}', values: '1x40'}
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="node-down",severity="risk"}', values: '1x40'}
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="shard-down",severity="problem"}', values: '1x40'}
      - {series: 'skein_tls_certificate_expiry_timestamp_seconds{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '80000x40'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="SkeinDoctorProblem"}', value: 1}
          - {labels: '{alertname="SkeinDoctorRisk"}', value: 1}
          - {labels: '{alertname="SkeinCertificateExpiresSoon"}', value: 1}
          - {labels: '{alertname="SkeinCertificateExpiryImminent"}', value: 1}
          - {labels: '{alertname="SkeinDiskHangs"}', value: 1}
          - {labels: '{alertname="SkeinClockWrong"}', value: 1}
          - {labels: '{alertname="SkeinReplicaSlow"}', value: 1}
          - {labels: '{alertname="SkeinMigrationStalled"}', value: 1}
          - {labels: '{alertname="SkeinClusterDown"}', value: 1}
          - {labels: '{alertname="SkeinPodsMissing"}', value: 1}
          - {labels: '{alertname="SkeinPrimaryWithoutReplica"}', value: 1}
          - {labels: '{alertname="SkeinReplicaNotLinked"}', value: 1}
          - {labels: '{alertname="SkeinLogNotWritten"}', value: 1}
          - {labels: '{alertname="SkeinVolumeNearlyFull"}', value: 1}
          - {labels: '{alertname="SkeinMemoryNearlyFull"}', value: 1}
          - {labels: '{alertname="SkeinThreadLimit"}', value: 1}
          - {labels: '{alertname="SkeinBackfillPaused"}', value: 1}
          - {labels: '{alertname="SkeinWritesLost"}', value: 1}
          - {labels: '{alertname="SkeinClientsRefused"}', value: 1}
          - {labels: '{alertname="SkeinQuorumNotInForce"}', value: 1}
          - {labels: '{alertname="SkeinShardStopped"}', value: 1}
          - {labels: '{alertname="SkeinReplicaNotInSync"}', value: 1}
          - {labels: '{alertname="SkeinVoterMajorityAtRisk"}', value: 1}
          - {labels: '{alertname="SkeinTakeover"}', value: 1}
          - {labels: '{alertname="SkeinResidentMemoryHigh"}', value: 1}
          - {labels: '{alertname="SkeinShardLost"}', value: 1}
          - {labels: '{alertname="SkeinShardReplaced"}', value: 1}
  - name: risks that have their own alerts raise no other
    interval: 1m
    input_series:
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="backup-overdue",severity="risk"}', values: '1x20'}
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="archive-behind",severity="risk"}', values: '1x20'}
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="standby-behind",severity="risk"}', values: '1x20'}
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="standby-stopped",severity="risk"}', values: '1x20'}
      - {series: 'skein_doctor_findings{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",code="disk-space",severity="risk"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 4m, alertname: SkeinBackupTooOld}
      - {eval_time: 4m, alertname: SkeinArchiveBehind}
      - {eval_time: 1m, alertname: SkeinStandbyBehind}
      - {eval_time: 4m, alertname: SkeinDiskSpaceLow}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing",alertname=~"Skein(Backup|Archive|Standby|Disk|Doctor).*"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="SkeinBackupTooOld"}', value: 1}
          - {labels: '{alertname="SkeinArchiveBehind"}', value: 1}
          - {labels: '{alertname="SkeinStandbyBehind"}', value: 1}
          - {labels: '{alertname="SkeinDiskSpaceLow"}', value: 1}
  - name: a cluster of two pods has a single voter
    interval: 30s
    input_series:
      - {series: 'redis_instance_info{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0",role="master"}', values: '1x40'}
      - {series: 'skein_quorum_voters{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
      - {series: 'skein_quorum_voters_reachable{namespace="shop",app_kubernetes_io_instance="kv",pod="kv-skein-0"}', values: '1x40'}
    promql_expr_test:
      - expr: ALERTS{alertname=~"SkeinVoter.*"}
        eval_time: 15m
        exp_samples: []
  - name: only another alias of the chart answers
    interval: 30s
    input_series:
      - {series: 'redis_up{namespace="shop",app_kubernetes_io_instance="kv",app_kubernetes_io_name="cache"}', values: '1x40'}
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing",alertname="SkeinAllNodesDown",severity="critical"})
        eval_time: 2m
        exp_samples: [{labels: '{}', value: 1}]
