# Alert rules for Prometheus (rule_files). Each says in its description what to do first, because message templates show that,
# and links to its runbook.
# `make alerts-test` tries some of them.
groups:
  - name: duolog
    rules:
      # A target is one of ours, whatever its job is called, if it showed our metrics in the last hour. The alert keeps itself up after that.
      - alert: DuologNodeDown
        expr: >
          up == 0 and on (job, instance)
          (last_over_time(duolog_build_info[1h]) or last_over_time(ALERTS{alertname="DuologNodeDown"}[1h]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "its log ends with one line that says why; /readyz says how far a start is"
          runbook: docs/troubleshooting.md#a-node-is-down
      - alert: DuologWritesRefused
        expr: duolog_disk_refusing == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes: its disk is above log.disk.high.watermark, or only log.disk.reserve.bytes are free"
          description: "lower retention.ms of large topics, or give the disk more room; nothing unexpired is deleted by itself"
          runbook: docs/troubleshooting.md#the-disk-is-full
      - alert: DuologDiskNearlyFull
        expr: duolog_disk_used_ratio > 0.85
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"
          description: "duolog_topic_size_bytes shows which topics take the space"
          runbook: docs/troubleshooting.md#the-disk-is-full
      - alert: DuologPartitionsWithoutLeader
        expr: max by (instance) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions take no writes: too few of their replicas are in reach of {{ $labels.instance }}"
          description: "the first line of duolog doctor names the nodes to start; /readyz of {{ $labels.instance }} does, too"
          runbook: docs/troubleshooting.md#most-nodes-are-down
      - alert: DuologNoMetadataQuorum
        expr: duolog_metadata_quorum_reached == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reaches no leader of the metadata quorum: topics can't be changed, and no node can start"
          description: "the first line of duolog doctor names the nodes to start; /healthz of {{ $labels.instance }} does, too"
          runbook: docs/troubleshooting.md#most-nodes-are-down
      - alert: DuologReplicaBehind
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} lack a replica"
          description: "which nodes are down or slow"
          runbook: docs/troubleshooting.md#a-node-is-catching-up
      - alert: DuologMoveNotFinishing
        expr: max by (job) (duolog_shards_moving) > 0 unless on (job) (sum by (job) (increase(duolog_shard_moves_total[1h])) > 0)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards have been moving for more than an hour"
          description: "duolog doctor names the shards and their nodes; check that those nodes run and have free space"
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
          description: "duolog doctor says why the balancer has not corrected it"
          runbook: docs/troubleshooting.md#the-cluster-is-unbalanced
      - alert: DuologGroupBehind
        expr: max by (group, topic) (duolog_group_lag_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "group {{ $labels.group }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          description: "duolog group describe {{ $labels.group }}"
          runbook: docs/troubleshooting.md#a-group-is-stuck
      - alert: DuologSlowDisk
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(duolog_log_sync_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "one fdatasync in a hundred takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          description: "what else writes to that disk"
          runbook: docs/troubleshooting.md#writes-are-slow
      - alert: DuologProducersSlowed
        expr: rate(duolog_core_slowed_total[5m]) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} slows its producers"
          description: "duolog_log_sync_seconds and the processor: one of them is at its limit"
          runbook: docs/troubleshooting.md#writes-are-slow
      - alert: DuologDamagedBatch
        expr: increase(duolog_core_corrupt_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has read a batch that is damaged"
          description: "the node's log names file and position; duolog doctor says whether it is repaired"
          runbook: docs/troubleshooting.md#corrupt-files
      - alert: DuologCorruptionDetected
        expr: increase(duolog_corruptions_detected_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has detected a corrupt file"
          description: "the node's log names file and position; check the health of the disk"
          runbook: docs/troubleshooting.md#corrupt-files
      - alert: DuologCorruptionNotRepaired
        expr: duolog_corrupt_files > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has corrupt files that are not repaired"
          description: "duolog doctor names them; the node's log says what the repair waits for"
          runbook: docs/troubleshooting.md#corrupt-files
      - alert: DuologSubscriptionClash
        expr: increase(duolog_rocketmq_subscription_clashes_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "members of one RocketMQ group want different things on {{ $labels.instance }}"
          description: "the node's log names the group and the members; messages that one of them declines are lost to the group"
          runbook: docs/troubleshooting.md#a-group-is-stuck
      - alert: DuologUndecidedTransactions
        expr: duolog_half_oldest_seconds > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a transactional message on {{ $labels.instance }} has waited {{ $value | humanizeDuration }} for its producer"
          description: "duolog txn list"
          runbook: docs/troubleshooting.md#a-transactional-message-stays-undecided
