# The panels of the dashboard: title, unit, and queries with their legends. SERIES chooses the release.
# `colors` gives a number's color from each value on. Grafana shows missing data in red.
- title: Cluster serves
  type: stat
  unit: bool_yes_no
  colors: [[1, green]]
  queries: [['(count(redis_cluster_state{SERIES} == 1 and on (pod) redis_instance_info{SERIES,role="master"} unless on (pod) skein_cluster_my_slots{SERIES} == 0) >= bool max(redis_cluster_size{SERIES})) or vector(0)', ""]]
- title: Nodes that answer
  type: stat
  unit: none
  colors: [[1, text]]
  queries: [["count(redis_up{SERIES}) or vector(0)", ""]]
- title: Keys
  type: stat
  unit: short
  colors: [[0, text]]
  queries: [['sum(redis_db_keys{SERIES} and on (pod) redis_instance_info{SERIES,role="master"})', ""]]
- title: Slots without an owner
  type: stat
  unit: none
  colors: [[0, green], [1, red]]
  queries: [["16384 - max(redis_cluster_slots_assigned{SERIES})", ""]]
- title: Commands a second
  unit: ops
  queries: [["sum by (pod) (rate(redis_commands_processed_total{SERIES}[$__rate_interval]))", "{{pod}}"]]
- title: Time of a command in the node, the ten dearest
  unit: s
  queries:
    - - >-
        topk(10, sum by (cmd) (rate(redis_commands_duration_seconds_total{SERIES}[$__rate_interval]))
        / sum by (cmd) (rate(redis_commands_total{SERIES}[$__rate_interval])))
      - "{{cmd}}"
- title: Execution time in the cluster
  unit: s
  queries:
    - - histogram_quantile(0.5, sum by (le) (rate(skein_command_duration_seconds_bucket{SERIES}[$__rate_interval])))
      - "p50"
    - - histogram_quantile(0.99, sum by (le) (rate(skein_command_duration_seconds_bucket{SERIES}[$__rate_interval])))
      - "p99"
    - - histogram_quantile(0.999, sum by (le) (rate(skein_command_duration_seconds_bucket{SERIES}[$__rate_interval])))
      - "p99.9"
- title: Wait for the disk or replicas in the cluster
  unit: s
  queries:
    - - histogram_quantile(0.5, sum by (le) (rate(skein_commit_wait_seconds_bucket{SERIES}[$__rate_interval])))
      - "p50"
    - - histogram_quantile(0.99, sum by (le) (rate(skein_commit_wait_seconds_bucket{SERIES}[$__rate_interval])))
      - "p99"
    - - histogram_quantile(0.999, sum by (le) (rate(skein_commit_wait_seconds_bucket{SERIES}[$__rate_interval])))
      - "p99.9"
- title: p99 by node, the ten highest
  unit: s
  queries:
    - - topk(10, histogram_quantile(0.99, sum by (pod, le) (rate(skein_command_duration_seconds_bucket{SERIES}[$__rate_interval]))))
      - "execution {{pod}}"
    - - topk(10, histogram_quantile(0.99, sum by (pod, le) (rate(skein_commit_wait_seconds_bucket{SERIES}[$__rate_interval]))))
      - "wait {{pod}}"
- title: p99 of the execution by command, the ten highest
  unit: s
  queries:
    - - topk(10, histogram_quantile(0.99, sum by (cmd, le) (rate(skein_command_duration_seconds_bucket{SERIES}[$__rate_interval]))))
      - "{{cmd}}"
- title: Errors by node, the ten highest
  unit: ops
  queries:
    - - topk(10, sum by (pod) (rate(redis_errors_total{SERIES,err!~"MOVED|ASK|REDIRECT"}[$__rate_interval]))) or on () 0 * count(redis_up{SERIES})
      - "errors {{pod}}"
    - - topk(10, sum by (pod) (rate(skein_client_failures_total{SERIES}[$__rate_interval])))
      - "failures of the service {{pod}}"
- title: Errors and redirections by command, the ten highest
  unit: ops
  queries:
    - - topk(10, sum by (cmd) (rate(redis_commands_failed_calls_total{SERIES}[$__rate_interval]) + rate(redis_commands_rejected_calls_total{SERIES}[$__rate_interval])))
      - "{{cmd}}"
- title: Data, and the most there may be
  unit: bytes
  queries:
    - ["redis_memory_used_dataset_bytes{SERIES}", "{{pod}}"]
    - ["min(redis_memory_max_bytes{SERIES} > 0)", most]
- title: Resident memory
  unit: bytes
  queries: [["redis_memory_used_rss_bytes{SERIES}", "{{pod}}"]]
- title: Reads that found their key
  unit: percentunit
  queries:
    - - >-
        sum(rate(redis_keyspace_hits_total{SERIES}[$__rate_interval])) / (sum(rate(redis_keyspace_hits_total{SERIES}[$__rate_interval]))
        + sum(rate(redis_keyspace_misses_total{SERIES}[$__rate_interval])))
      - found
- title: Clients
  unit: short
  queries: [["redis_connected_clients{SERIES}", "{{pod}}"]]
- title: CPU
  unit: short
  queries:
    - - sum by (pod) (rate(redis_cpu_user_seconds_total{SERIES}[$__rate_interval]) + rate(redis_cpu_sys_seconds_total{SERIES}[$__rate_interval]))
      - "{{pod}}"
- title: Since a replica was last heard
  unit: s
  queries: [["redis_connected_slave_lag_seconds{SERIES}", "{{slave_ip}} of {{pod}}"]]
- title: Network
  unit: Bps
  queries:
    - ["sum(rate(redis_net_input_bytes_total{SERIES}[$__rate_interval]))", in]
    - ["sum(rate(redis_net_output_bytes_total{SERIES}[$__rate_interval]))", out]
- title: Keys that expired, and that were evicted, a second
  unit: ops
  queries:
    - ["sum(rate(redis_expired_keys_total{SERIES}[$__rate_interval]))", expired]
    - ["sum(rate(redis_evicted_keys_total{SERIES}[$__rate_interval]))", evicted]
- title: Size of the log
  unit: bytes
  queries: [["redis_aof_current_size_bytes{SERIES}", "{{pod}}"]]
- title: Errors by their first word, a second
  unit: ops
  queries: [["sum by (err) (rate(redis_errors_total{SERIES}[$__rate_interval]))", "{{err}}"]]
- title: Nodes by state of the quorum mode
  unit: none
  queries: [["sum by (state) (skein_quorum_state{SERIES})", "{{state}}"]]
- title: In-sync copies and stopped primaries
  unit: none
  queries:
    - - >-
        (skein_quorum_in_sync_copies{SERIES} and on (pod) redis_instance_info{SERIES,role="master"}) or on () 0 * count(redis_up{SERIES})
      - "copies {{pod}}"
    - ["sum(skein_quorum_stopped{SERIES}) or 0 * count(redis_up{SERIES})", stopped primaries]
- title: Findings of the doctor
  unit: none
  queries:
    - ["max by (severity, code) (skein_doctor_findings{SERIES}) or on () (1 - min(skein_doctor_healthy{SERIES}))", "{{severity}} {{code}}"]
- title: Time until a certificate expires
  unit: s
  queries: [["skein_tls_certificate_expiry_timestamp_seconds{SERIES} - time()", "{{pod}} {{directive}}"]]
- title: Free disk space, the ten lowest
  unit: bytes
  queries:
    - - bottomk(10, skein_disk_free_bytes{SERIES})
      - "{{pod}}"
- title: Age of the last backup
  unit: s
  queries:
    - - min(skein_backup_age_seconds{SERIES}) or vector(NaN)
      - "backup"
- title: Lag of the archive
  unit: s
  queries:
    - - min(skein_archive_lag_seconds{SERIES}) or vector(NaN)
      - "archive"
- title: Lag of this standby
  unit: s
  queries: [["min(skein_standby_lag_seconds{SERIES}) or vector(NaN)", standby]]
- title: Memory of search indexes, the ten highest
  unit: bytes
  queries: [["topk(10, redis_search_used_memory_indexes_bytes{SERIES})", "{{pod}}"]]
- title: Search backlog and failed documents, the highest of any node
  unit: none
  queries:
    - ["max(skein_search_indexing_backlog{SERIES})", changes]
    - ["max(skein_search_vector_backlog{SERIES})", vectors]
    - ["max(skein_search_indexing_failures{SERIES})", failures]
- title: Progress of search backfills, the lowest of any node
  unit: percentunit
  queries: [["min(skein_search_backfill_progress_ratio{SERIES})", progress]]
