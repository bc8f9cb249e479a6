# Prometheus alerting rules (rule_files). Each rule links to its runbook and states the first diagnostic step in its
# description, because notification templates display that annotation. `make alerts-test` tests some of the rules.
groups:
  - name: duolog
    rules:
      # A target in any job counts as a duolog node if it exported duolog metrics in the last hour. After that hour,
      # the ALERTS series keeps the alert firing.
      - alert: DuologNodeDown
        expr: >
          up == 0 and on (job, instance)
          (last_over_time(duolog_build_info[1h]) or last_over_time(ALERTS{alertname="DuologNodeDown"}[1h]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not responding"
          description: "the last line of the node's log gives the cause; /readyz reports startup progress"
          runbook: docs/troubleshooting.md#a-node-is-down
      - alert: DuologWritesRefused
        expr: duolog_disk_refusing == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is rejecting writes: disk usage is above log.disk.high.watermark, or only log.disk.reserve.bytes are free"
          description: "lower retention.ms of large topics, or add disk space; unexpired data is never deleted automatically"
          runbook: docs/troubleshooting.md#the-disk-is-full
      - alert: DuologLogDirectoryOffline
        expr: duolog_log_dir_offline == 1
        labels: {severity: critical}
        annotations:
          summary: "log directory {{ $labels.dir }} of {{ $labels.instance }} has failed"
          description: "replace the disk and restart the node; duolog doctor shows whether its replicas were recreated"
          runbook: docs/disks.md#when-a-disk-fails
      - alert: DuologNodeUnfit
        # The window keeps an intermittent fault from resolving and firing again.
        expr: max_over_time(duolog_node_unfit[2m]) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is unfit to lead: {{ $labels.cause }}{{ with $labels.dir }} in {{ . }}{{ end }}{{ with $labels.peer }} to node {{ . }}{{ end }}"
          description: "do not stop another node; /readyz of {{ $labels.instance }} and duolog doctor describe the problem"
          runbook: docs/troubleshooting.md#a-node-is-unfit-to-lead
      - alert: DuologDiskNearlyFull
        expr: duolog_disk_used_ratio > 0.85
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: "duolog_topic_size_bytes shows the disk usage of each topic"
          runbook: docs/troubleshooting.md#the-disk-is-full
      - alert: DuologPartitionsWithoutLeader
        expr: max by (instance) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions are offline: too few of their replicas are reachable from {{ $labels.instance }}"
          description: "start the nodes listed in the first line of duolog doctor or in /readyz of {{ $labels.instance }}"
          runbook: docs/troubleshooting.md#most-nodes-are-down
      - alert: DuologNoMetadataQuorum
        expr: duolog_metadata_quorum_reached == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot reach the metadata quorum leader: topics cannot be changed, and no node can start"
          description: "start the nodes listed in the first line of duolog doctor or in /healthz of {{ $labels.instance }}"
          runbook: docs/troubleshooting.md#most-nodes-are-down
      - alert: DuologReplicaBehind
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} are under-replicated"
          description: "check for nodes that are down or slow"
          runbook: docs/troubleshooting.md#a-node-is-catching-up
      - alert: DuologMoveNotFinishing
        expr: max by (job) (duolog_shards_moving) > 0 unless on (job) (sum by (job) (increase(duolog_shard_moves_total[1h])) > 0)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards have been moving for more than an hour"
          description: "duolog doctor lists the shards and their nodes; check that those nodes are running and have free space"
          runbook: docs/troubleshooting.md#a-move-or-a-drain-does-not-finish
      - alert: DuologRackViolation
        expr: max by (job) (duolog_shards_rack_violations) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards have replicas in one rack although another is available"
          description: "duolog node rebalance --dry-run shows the planned moves and the pinned shards"
          runbook: docs/troubleshooting.md#the-cluster-is-unbalanced
      - alert: DuologUnbalanced
        expr: max by (job) (duolog_replica_skew > 1 or duolog_leader_skew > 1)
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "nodes differ by {{ $value }} replicas or preferred leaders"
          description: "duolog doctor reports why the balancer has not corrected the skew"
          runbook: docs/troubleshooting.md#the-cluster-is-unbalanced
      - alert: DuologGroupBehind
        expr: max by (group, topic) (duolog_group_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: "run duolog group describe {{ $labels.group }}"
          runbook: docs/troubleshooting.md#a-group-is-stuck
      - alert: DuologSlowDisk
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(duolog_log_sync_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "p99 fdatasync latency is {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          description: "check for other processes that write to the same disk"
          runbook: docs/troubleshooting.md#writes-are-slow
      - alert: DuologProducersSlowed
        expr: rate(duolog_core_slowed_total[5m]) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is applying backpressure to producers"
          description: "the disk or the CPU is saturated; check duolog_log_sync_seconds and CPU usage"
          runbook: docs/troubleshooting.md#writes-are-slow
      - alert: DuologDamagedBatch
        expr: increase(duolog_core_corrupt_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has read a corrupt batch"
          description: "the node's log reports the file and position; duolog doctor shows the repair status"
          runbook: docs/troubleshooting.md#corrupt-files
      - alert: DuologCorruptionDetected
        expr: increase(duolog_corruptions_detected_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has detected a corrupt file"
          description: "the node's log reports the file and position; check the health of the disk"
          runbook: docs/troubleshooting.md#corrupt-files
      - alert: DuologCorruptionNotRepaired
        expr: duolog_corrupt_files > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has unrepaired corrupt files"
          description: "duolog doctor lists the files; the node's log reports why the repair is blocked"
          runbook: docs/troubleshooting.md#corrupt-files
      - alert: DuologSubscriptionClash
        expr: increase(duolog_rocketmq_subscription_clashes_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "members of a RocketMQ group have inconsistent subscriptions on {{ $labels.instance }}"
          description: "the node's log lists the group and the members; the group misses messages that one member filters out"
          runbook: docs/troubleshooting.md#a-group-is-stuck
      - alert: DuologUndecidedTransactions
        expr: duolog_half_oldest_seconds > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a transactional message on {{ $labels.instance }} has been unresolved for {{ $value | humanizeDuration }}"
          description: "run duolog txn list"
          runbook: docs/troubleshooting.md#a-transactional-message-stays-undecided
      - alert: DuologUploadLag
        expr: duolog_remote_upload_lag_seconds > 1800
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "uploads of shard {{ $labels.shard }} on {{ $labels.instance }} are {{ $value | humanizeDuration }} behind"
          description: "records stay on local disks until they are uploaded; duolog doctor shows the last error"
          runbook: docs/tiered-storage.md#troubleshooting
      - alert: DuologTieredRecordsLost
        expr: duolog_remote_lost_offsets > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "tiered records of topic {{ $labels.topic }}, partition {{ $labels.partition }}, between offsets {{ $labels.first }} and {{ $labels.end }} are unreadable"
          description: "restore {{ $labels.object }} and any other missing object, or delete these and all earlier records: duolog topic trim '{{ $labels.topic }}' --offset {{ $labels.end }} -p {{ $labels.partition }}"
          runbook: docs/tiered-storage.md#missing-and-corrupt-objects
      - alert: DuologTieredObjectDamaged
        expr: duolog_remote_damaged_offsets > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "a damaged object of topic {{ $labels.topic }}, partition {{ $labels.partition }}, has not been uploaded again"
          description: "offsets from {{ $labels.first }} on stay on local disks meanwhile; duolog doctor shows the error"
          runbook: docs/tiered-storage.md#missing-and-corrupt-objects
      - alert: DuologUploadsStopped
        expr: duolog_remote_uploads_stopped > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not upload the tiered topic {{ $labels.topic }}"
          description: "{{ $labels.reason }}"
          runbook: docs/tiered-storage.md#configure-a-topic
      - alert: DuologErasureOverdue
        expr: duolog_erasure_overdue_seconds > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "deleted records have not been erased in time ({{ $labels.place }}, reported by {{ $labels.instance }})"
          description: "the log of the node has the error; objects are rewritten only after the upgrade is finalized"
          runbook: docs/erasure.md#what-still-waits
      - alert: DuologObjectStoreFailing
        expr: duolog_remote_failing_tasks > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read, upload, delete or back up in the object store"
          description: "duolog doctor shows the task and its error"
          runbook: docs/tiered-storage.md#troubleshooting
      - alert: DuologMirrorProblems
        expr: duolog_mirror_unhealthy > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a mirror on {{ $labels.instance }} has stopped copying, or differs from its source"
          description: "duolog doctor shows the first problem and its remedy"
          runbook: docs/mirroring.md#problems
