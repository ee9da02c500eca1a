# Alerts of one release. SERIES, NAMESPACE, NAME, PODS, REPLICAS and MEMORY_LIMIT are put in by templates/monitoring.yaml.
- alert: SkeinClusterDown
  expr: max(redis_cluster_state{SERIES}) == 0
  for: 30s
  labels: {severity: critical}
  annotations:
    summary: No node of NAME has a cluster that serves
    description: >-
      Slots have no owner, or the primaries do not reach a majority of each other. CLUSTER EVENTS on any node tells what happened.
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
    kubelet_volume_stats_available_bytes{namespace="NAMESPACE",persistentvolumeclaim=~"data-NAME-.+"}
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
    summary: "{{ $labels.pod }} has {{ $value | humanizePercentage }} of the data that it may have"
    description: At 100% writes are refused (OOM). Give pods more memory, or let keys go (maxmemory-policy).
- alert: SkeinResidentMemoryHigh
  expr: redis_memory_used_rss_bytes{SERIES} / MEMORY_LIMIT > 0.9
  for: 2m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} uses {{ $value | humanizePercentage }} of its memory limit"
    description: >-
      At 100% the node is killed. INFO memory shows what client buffers and fragmentation take. Raise the limit, or lower
      maxmemoryPercent.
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
      Their pods have come back with empty volumes. Bring back a volume, or give up the keys with CLUSTER REPLACE-LOST-SHARDS.
      See ops/runbooks/lost-shard.md.
- alert: SkeinShardReplaced
  expr: max(increase(skein_cluster_lost_shards_replaced_total{SERIES}[15m])) > 0
  labels: {severity: critical}
  annotations:
    summary: NAME has replaced a lost shard with an empty one
    description: The slots are served again, but their keys are lost. CLUSTER DOCTOR has the details.
- alert: SkeinWritesLost
  # A pod that comes back with another address begins a new series, with what it has lost as the first value.
  expr: >-
    increase(skein_lost_records_total{SERIES}[15m]) > 0
    or (skein_lost_records_total{SERIES} > 0 unless skein_lost_records_total{SERIES} offset 15m)
  labels: {severity: critical}
  annotations:
    summary: "{{ $labels.pod }} has set aside {{ $value | humanize }} records that its new primary does not have"
    description: >-
      They were acknowledged before a failover, and no replica had them. They are kept in its data folder. With writeCommit=replica
      a reply waits for a replica.
- alert: SkeinClientsRefused
  expr: increase(redis_rejected_connections_total{SERIES}[5m]) > 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} refuses connections"
    description: maxclients are connected. Look for clients that open connections without closing them.
# The rest apply to write-commit quorum.
- alert: SkeinQuorumNotInForce
  expr: count(skein_quorum_state{SERIES,state=~"starting|stopping"} == 1) > 0
  for: 10m
  labels: {severity: warning}
  annotations:
    summary: write-commit quorum is only partly in force in NAME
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
  expr: >-
    (2 * (skein_quorum_voters_reachable{SERIES} - 1) <= skein_quorum_voters{SERIES})
    and on (pod) (redis_instance_info{SERIES,role="master",pod!="NAME-witness-0"} == 1)
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "The shard of {{ $labels.pod }} cannot afford to lose a voter"
    description: Without a majority of its voters, a shard cannot fail over. Restart the missing nodes, or add one.
- alert: SkeinTakeover
  expr: delta(skein_quorum_takeovers{SERIES}[15m]) > 0
  labels: {severity: critical}
  annotations:
    summary: "CLUSTER FAILOVER TAKEOVER was used in the shard of {{ $labels.pod }}"
    description: Acknowledged writes may be lost. CLUSTER EVENTS on the new primary shows when it happened.
