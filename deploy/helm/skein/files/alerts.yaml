# Alerts of one release. templates/monitoring.yaml replaces the placeholders in capitals, and adds the labels that name the
# cluster. After a change, run ops/manifests.
- alert: SkeinAllNodesDown
  expr: absent(redis_up{SERIES})
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: No node of NAME answers
    description: Every node is down, or Prometheus does not scrape them. Check the nodes, and the targets in Prometheus.
- alert: SkeinDoctorProblem
  expr: max by (code) (skein_doctor_findings{SERIES,severity="problem"}) > 0
  for: 2m
  labels: {severity: critical}
  annotations:
    summary: "NAME has the problem {{ $labels.code }}"
    description: Clients are affected. CLUSTER DOCTOR and the console show the cause and the fix.
- alert: SkeinDoctorRisk
  expr: max by (code) (skein_doctor_findings{SERIES,severity="risk",code!~"IGNORED_RISKS"}) > 0
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: "NAME has the risk {{ $labels.code }}"
    description: CLUSTER DOCTOR and the console show the cause and the fix. To accept the risk, silence its code.
- alert: SkeinBackupTooOld
  expr: max(skein_doctor_findings{SERIES,severity="risk",code="backup-overdue"}) > 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: NAME has had no complete backup for longer than backup-max-age
    description: The log of the job that runs skein-admin backup gives the reason.
- alert: SkeinArchiveBehind
  expr: max(skein_doctor_findings{SERIES,severity="risk",code="archive-behind"}) > 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: The archive of NAME is further behind than archive-max-lag
    description: Later changes cannot be restored. Check that the follower runs, and read its log.
- alert: SkeinStandbyBehind
  expr: max(skein_doctor_findings{SERIES,severity="risk",code=~"standby-behind|standby-stopped"}) > 0
  for: 2m
  labels: {severity: warning}
  annotations:
    summary: The standby NAME is not keeping up with its source
    description: A promotion would lose the later writes. CLUSTER DOCTOR and the log of the link give the reason.
- alert: SkeinDiskSpaceLow
  expr: max(skein_doctor_findings{SERIES,severity="risk",code="disk-space"}) > 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "NAME has little free disk space on {{ $value }} of its nodes"
    description: CLUSTER DOCTOR and the console name them. Enlarge their volumes before writes are refused.
- alert: SkeinCertificateExpiresSoon
  expr: skein_tls_certificate_expiry_timestamp_seconds{SERIES} - time() < 14 * 86400
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: "The {{ $labels.directive }} of {{ $labels.pod }} expires in {{ $value | humanizeDuration }}"
    description: Renew the certificate, and reload it with CONFIG SET or tls-auto-reload-interval.
- alert: SkeinCertificateExpiryImminent
  expr: skein_tls_certificate_expiry_timestamp_seconds{SERIES} - time() < 86400
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: "The {{ $labels.directive }} of {{ $labels.pod }} has expired, or will within a day"
    description: Clients and nodes cannot connect after it has expired. Renew the certificate and reload it.
- alert: SkeinClusterDown
  expr: max(redis_cluster_state{SERIES}) == 0
  for: 30s
  labels: {severity: critical}
  annotations:
    summary: Every node of NAME reports that the cluster is down
    description: >-
      Slots have no owner, or the primaries do not reach a majority of each other. CLUSTER TIMELINE on any node tells what happened.
- alert: SkeinPodsMissing
  expr: (count(redis_up{SERIES}) or vector(0)) < PODS
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "{{ $value }} of PODS nodes of NAME answer"
    description: The next loss may take slots away. kubectl describe says why a pod does not run, its log why a node does not start.
- alert: SkeinPrimaryWithoutReplica
  expr: >-
    (redis_connected_slaves{SERIES} < REPLICAS)
    and on (pod) (redis_instance_info{SERIES,role="master",pod!="NAME-witness-0"} == 1)
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} has {{ $value }} of REPLICAS replicas"
    description: >-
      If it is lost, so is what only it has; where replies wait for a replica, its writes do not go on. Pods that are not ready say why
      in their logs.
- alert: SkeinReplicaNotLinked
  expr: redis_master_link_up{SERIES} == 0
  for: 2m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} does not follow its primary {{ $labels.master_host }}"
    description: Its data grows older, and it may not take over. Its log says why the connection fails.
- alert: SkeinLogNotWritten
  expr: min by (pod) (skein_shard_log_ok{SERIES}) == 0
  for: 30s
  labels: {severity: critical}
  annotations:
    summary: "{{ $labels.pod }} cannot write its log"
    description: It refuses writes (MISCONF), mostly as the volume is full or failing. The reply names a page of the runbooks.
- alert: SkeinDiskHangs
  expr: skein_aof_disk_wait_seconds{SERIES} > 2
  for: 30s
  labels: {severity: critical}
  annotations:
    summary: "{{ $labels.pod }} has waited {{ $value | humanizeDuration }} for its disk"
    description: A write or sync of the AOF does not return. Check the volume. CLUSTER DOCTOR says whether the shard still serves.
- alert: SkeinClockWrong
  expr: abs(skein_clock_seconds{SERIES} - timestamp(skein_clock_seconds{SERIES})) > 2
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "The clock of {{ $labels.pod }} differs from that of Prometheus by {{ $value | humanizeDuration }}"
    description: Keys and locks expire too early or too late while it is a primary. Synchronize the clock of its host.
- alert: SkeinVolumeNearlyFull
  expr: >-
    kubelet_volume_stats_available_bytes{namespace="NAMESPACE",persistentvolumeclaim=~"data-(SETS)-[0-9]+"}
    / kubelet_volume_stats_capacity_bytes < 0.15
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} left"
    description: A log is rewritten beside the old one, and needs room for that. Enlarge the volume.
- alert: SkeinMemoryNearlyFull
  expr: >-
    (redis_memory_used_dataset_bytes{SERIES} / (redis_memory_max_bytes{SERIES} > 0) > 0.9)
    and on (pod) (redis_instance_info{SERIES,maxmemory_policy="noeviction"} == 1)
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} has {{ $value | humanizePercentage }} of maxmemory in use"
    description: At 100% writes are refused (OOM). Add memory, or allow eviction with maxmemory-policy.
- alert: SkeinResidentMemoryHigh
  expr: redis_memory_used_rss_bytes{SERIES} / MEMORY_LIMIT > 0.9
  for: 2m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} uses {{ $value | humanizePercentage }} of its memory limit"
    description: >-
      At 100% the node is killed. INFO memory shows what client buffers and fragmentation take. Raise the limit, or lower
      maxmemory (in the chart, maxmemoryPercent).
- alert: SkeinMigrationStalled
  expr: skein_slot_migration_stalled{SERIES} == 1
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: "Slot migration on {{ $labels.pod }} has stalled, and needs {{ $labels.needs }}"
    description: The cluster does not finish growing or shrinking. CLUSTER DOCTOR says what it waits for.
- alert: SkeinShardLost
  expr: max(skein_cluster_lost_shards{SERIES}) > 0
  for: 30s
  labels: {severity: critical}
  annotations:
    summary: "NAME has lost every copy of {{ $value }} of its shards"
    description: >-
      Their nodes have come back with empty volumes. Bring back a volume, or give up the keys with CLUSTER REPLACE-LOST-SHARDS.
      See ops/runbooks/lost-shard.md.
- alert: SkeinShardReplaced
  expr: max(increase(skein_cluster_lost_shards_replaced_total{SERIES}[15m])) > 0
  labels: {severity: critical}
  annotations:
    summary: NAME has replaced a lost shard with an empty one
    description: The slots are served again, but their keys are lost. CLUSTER DOCTOR has the details.
- alert: SkeinThreadLimit
  expr: skein_thread_limit_reached{SERIES} == 1
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} cannot start threads"
    description: Synchronizations and slot migrations may fail. Raise ulimit -u, TasksMax or the pids limit.
- alert: SkeinBackfillPaused
  expr: skein_search_backfills_paused{SERIES} > 0
  for: 1m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} has paused the backfill of a search index at maxmemory"
    description: Queries of that index fail. Raise maxmemory, or drop the index. See ops/runbooks/backfill-paused.md.
- alert: SkeinWritesLost
  # A pod that comes back with another address, or after a long time, has no earlier sample for increase().
  expr: >-
    increase(skein_lost_records_total{SERIES}[15m]) > 0
    or (last_over_time(skein_lost_records_total{SERIES}[15m]) > 0
    unless last_over_time(skein_lost_records_total{SERIES}[15m]) == last_over_time(skein_lost_records_total{SERIES}[1d] offset 15m))
  labels: {severity: critical}
  annotations:
    summary: "{{ $labels.pod }} has set aside {{ $value | humanize }} records that its new primary does not have"
    description: >-
      They may have been acknowledged before a failover, and are kept in its data folder. CLUSTER TIMELINE shows the failover.
      With write-commit in-sync or quorum, look for a takeover, or for a primary that was elected after a restart.
- alert: SkeinClientsRefused
  expr: increase(redis_rejected_connections_total{SERIES}[5m]) > 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} refuses connections"
    description: maxclients or the limit on open files is reached. Look for clients that do not close their connections.
# The rest apply to write-commit in-sync, which is the default, and to the other quorum modes.
- alert: SkeinQuorumNotInForce
  expr: count(skein_quorum_state{SERIES,state=~"starting|stopping"} == 1) > 0
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: The commit mode of NAME is only partly in force
    description: A failover can lose acknowledged writes. CLUSTER DOCTOR says what the switch waits for.
- alert: SkeinShardStopped
  expr: skein_quorum_stopped{SERIES} == 1
  for: 30s
  labels: {severity: critical}
  annotations:
    summary: "Primary {{ $labels.pod }} has stopped serving to protect acknowledged writes"
    description: CLUSTER DOCTOR gives the reason and the commands. See ops/runbooks/stopped-shard.md.
- alert: SkeinReplicaNotInSync
  expr: >-
    (skein_quorum_in_sync_copies{SERIES} - 1 < REPLICAS)
    and on (pod) (redis_instance_info{SERIES,role="master",pod!="NAME-witness-0"} == 1)
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} has {{ $value }} of REPLICAS replicas in sync"
    description: Only an in-sync replica can be elected. CLUSTER DOCTOR names the others.
- alert: SkeinReplicaSlow
  expr: skein_quorum_slow_replicas{SERIES} > 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "Replicas of {{ $labels.pod }} delay its writes"
    description: CLUSTER DOCTOR names them. Check their disks, their network and the commands that they run.
- alert: SkeinVoterMajorityAtRisk
  # A cluster of one or two nodes has a single voter by design. The doctor reports that as too-few-voters.
  expr: >-
    (2 * (skein_quorum_voters_reachable{SERIES} - 1) <= (skein_quorum_voters{SERIES} > 1))
    and on (pod) (redis_instance_info{SERIES,role="master",pod!="NAME-witness-0"} == 1)
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "The shard of {{ $labels.pod }} cannot afford to lose a voter"
    description: Without a majority of its voters, a shard cannot fail over. Restart the missing nodes, or add one.
- alert: SkeinTakeover
  # A pod that comes back with another address has a new series, which begins with the new number.
  expr: >-
    delta(skein_quorum_takeovers{SERIES}[15m]) > 0
    or (last_over_time(skein_quorum_takeovers{SERIES}[15m]) unless last_over_time(skein_quorum_takeovers{SERIES}[1d] offset 15m))
    > on (namespace, pod) group_left ()
    max by (namespace, pod) (last_over_time(skein_quorum_takeovers{SERIES}[1d] offset 15m))
  labels: {severity: critical}
  annotations:
    summary: "The shard of {{ $labels.pod }} has continued without an intact in-sync copy"
    description: >-
      Acknowledged writes may be lost. Either CLUSTER FAILOVER TAKEOVER was used, or the shard started again after all its copies
      had lost power or their data. CLUSTER EVENTS on the new primary shows when it happened.
