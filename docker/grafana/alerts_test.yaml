# Unit tests of the alerting rules, run with promtool: make alerts-test.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a node that is down for two days alerts under any job name; other targets of that job do not
    interval: 1m
    input_series:
      - {series: 'up{job="brokers", instance="one:8080"}', values: '1x10 0x2880'}
      - {series: 'up{job="brokers", instance="two:8080"}', values: '1x2890'}
      - {series: 'up{job="brokers", instance="database:9187"}', values: '0x2890'}
      - {series: 'duolog_build_info{job="brokers", instance="one:8080", version="1"}', values: '1x10 stale'}
      - {series: 'duolog_build_info{job="brokers", instance="two:8080", version="1"}', values: '1x2890'}
    alert_rule_test:
      - {eval_time: 10m, alertname: DuologNodeDown, exp_alerts: []}
      - &down
        eval_time: 15m
        alertname: DuologNodeDown
        exp_alerts:
          - exp_labels: {severity: critical, job: brokers, instance: "one:8080"}
            exp_annotations:
              summary: "one:8080 is not responding"
              description: "the last line of the node's log gives the cause; /readyz reports startup progress"
              runbook: docs/troubleshooting.md#a-node-is-down
      - {<<: *down, eval_time: 2d}
  - name: an unfit node alerts with its cause, also between the episodes of an intermittent fault
    interval: 1m
    input_series:
      - {series: 'duolog_node_unfit{instance="one", cause="disk_hung", dir="/data"}', values: '0x4 1 0 1 0x10'}
      - {series: 'duolog_node_unfit{instance="one", cause="fenced"}', values: '0x20'}
      - {series: 'duolog_node_unfit{instance="two", cause="broken_link", peer="3"}', values: '_x15 1x5'}
    alert_rule_test:
      - {eval_time: 4m, alertname: DuologNodeUnfit, exp_alerts: []}
      - eval_time: 6m
        alertname: DuologNodeUnfit
        exp_alerts:
          - exp_labels: {severity: critical, instance: one, cause: disk_hung, dir: /data}
            exp_annotations:
              summary: "one is unfit to lead: disk_hung in /data"
              description: "do not stop another node; /readyz of one and duolog doctor describe the problem"
              runbook: docs/troubleshooting.md#a-node-is-unfit-to-lead
      - eval_time: 17m
        alertname: DuologNodeUnfit
        exp_alerts:
          - exp_labels: {severity: critical, instance: two, cause: broken_link, peer: "3"}
            exp_annotations:
              summary: "two is unfit to lead: broken_link to node 3"
              description: "do not stop another node; /readyz of two and duolog doctor describe the problem"
              runbook: docs/troubleshooting.md#a-node-is-unfit-to-lead
  - name: a stuck move alerts, a series of moves does not; rack violations and skew alert once per cluster
    interval: 1m
    input_series:
      - {series: 'duolog_shards_moving{job="stuck", instance="one"}', values: '1x400'}
      - {series: 'duolog_shard_moves_total{job="stuck", instance="one", reason="evacuate"}', values: '1x400'}
      - {series: 'duolog_shards_moving{job="busy", instance="one"}', values: '1x400'}
      - {series: 'duolog_shard_moves_total{job="busy", instance="one", reason="replicas"}', values: '0+1x400'}
      - {series: 'duolog_shards_rack_violations{job="stuck", instance="one"}', values: '2x400'}
      - {series: 'duolog_shards_rack_violations{job="stuck", instance="two"}', values: '2x400'}
      - {series: 'duolog_replica_skew{job="stuck", instance="one"}', values: '1x400'}
      - {series: 'duolog_leader_skew{job="stuck", instance="one"}', values: '3x400'}
      - {series: 'duolog_replica_skew{job="busy", instance="one"}', values: '1x400'}
    alert_rule_test:
      - eval_time: 70m
        alertname: DuologMoveNotFinishing
        exp_alerts:
          - exp_labels: {severity: warning, job: stuck}
            exp_annotations:
              summary: "1 shards have been moving for more than an hour"
              description: "duolog doctor lists the shards and their nodes; check that those nodes are running and have free space"
              runbook: docs/troubleshooting.md#a-move-or-a-drain-does-not-finish
      - eval_time: 70m
        alertname: DuologRackViolation
        exp_alerts:
          - exp_labels: {severity: warning, job: stuck}
            exp_annotations:
              summary: "2 shards have replicas in one rack although another is available"
              description: "duolog node rebalance --dry-run shows the planned moves and the pinned shards"
              runbook: docs/troubleshooting.md#the-cluster-is-unbalanced
      - eval_time: 370m
        alertname: DuologUnbalanced
        exp_alerts:
          - exp_labels: {severity: warning, job: stuck}
            exp_annotations:
              summary: "nodes differ by 3 replicas or preferred leaders"
              description: "duolog doctor reports why the balancer has not corrected the skew"
              runbook: docs/troubleshooting.md#the-cluster-is-unbalanced
  - name: repaired corruption is a warning; unrepaired corruption is critical
    interval: 1m
    input_series:
      - {series: 'duolog_corruptions_detected_total{instance="one:8080"}', values: '0x5 1x200'}
      - {series: 'duolog_corrupt_files{instance="one:8080"}', values: '0x5 1 0x199'}
      - {series: 'duolog_corrupt_files{instance="two:8080"}', values: '0x5 2x200'}
    alert_rule_test:
      - {eval_time: 5m, alertname: DuologCorruptionDetected, exp_alerts: []}
      - eval_time: 10m
        alertname: DuologCorruptionDetected
        exp_alerts:
          - exp_labels: {severity: warning, instance: "one:8080"}
            exp_annotations:
              summary: "one:8080 has detected a corrupt file"
              description: "the node's log reports the file and position; check the health of the disk"
              runbook: docs/troubleshooting.md#corrupt-files
      - {eval_time: 2h, alertname: DuologCorruptionDetected, exp_alerts: []}
      - {eval_time: 10m, alertname: DuologCorruptionNotRepaired, exp_alerts: []}
      - eval_time: 30m
        alertname: DuologCorruptionNotRepaired
        exp_alerts:
          - exp_labels: {severity: critical, instance: "two:8080"}
            exp_annotations:
              summary: "two:8080 has unrepaired corrupt files"
              description: "duolog doctor lists the files; the node's log reports why the repair is blocked"
              runbook: docs/troubleshooting.md#corrupt-files
  - name: uploads stop
    interval: 1m
    input_series:
      - {series: 'duolog_remote_upload_lag_seconds{instance="one:8080",shard="broker-0"}', values: '0+60x100'}
      - {series: 'duolog_remote_failing_tasks{instance="one:8080"}', values: '0 1x100'}
      - {series: 'duolog_remote_lost_offsets{instance="one:8080",topic="orders",partition="2",first="5",end="9",object="data/h/0/a"}', values: '1x100'}
      - {series: 'duolog_remote_damaged_offsets{instance="one:8080",topic="orders",partition="2",first="5"}', values: '1x100'}
      - {series: 'duolog_remote_uploads_stopped{instance="one:8080",topic="orders",reason="a setting"}', values: '1x100'}
      - {series: 'duolog_erasure_overdue_seconds{instance="one:8080",place="shared"}', values: '1x100'}
    alert_rule_test:
      - {eval_time: 0m, alertname: DuologTieredRecordsLost, exp_alerts: []}
      - eval_time: 65m
        alertname: DuologTieredRecordsLost
        exp_alerts:
          - exp_labels: {severity: critical, instance: "one:8080", topic: "orders", partition: "2", first: "5", end: "9", object: "data/h/0/a"}
            exp_annotations:
              summary: "tiered records of topic orders, partition 2, between offsets 5 and 9 are unreadable"
              description: "restore data/h/0/a and any other missing object, or delete these and all earlier records: duolog topic trim 'orders' --offset 9 -p 2"
              runbook: docs/tiered-storage.md#missing-and-corrupt-objects
      - {eval_time: 0m, alertname: DuologTieredObjectDamaged, exp_alerts: []}
      - eval_time: 65m
        alertname: DuologTieredObjectDamaged
        exp_alerts:
          - exp_labels: {severity: warning, instance: "one:8080", topic: "orders", partition: "2", first: "5"}
            exp_annotations:
              summary: "a damaged object of topic orders, partition 2, has not been uploaded again"
              description: "offsets from 5 on stay on local disks meanwhile; duolog doctor shows the error"
              runbook: docs/tiered-storage.md#missing-and-corrupt-objects
      - {eval_time: 0m, alertname: DuologUploadsStopped, exp_alerts: []}
      - eval_time: 65m
        alertname: DuologUploadsStopped
        exp_alerts:
          - exp_labels: {severity: warning, instance: "one:8080", topic: "orders", reason: "a setting"}
            exp_annotations:
              summary: "one:8080 does not upload the tiered topic orders"
              description: "a setting"
              runbook: docs/tiered-storage.md#configure-a-topic
      - {eval_time: 0m, alertname: DuologErasureOverdue, exp_alerts: []}
      - eval_time: 65m
        alertname: DuologErasureOverdue
        exp_alerts:
          - exp_labels: {severity: warning, instance: "one:8080", place: "shared"}
            exp_annotations:
              summary: "deleted records have not been erased in time (shared, reported by one:8080)"
              description: "the log of the node has the error; objects are rewritten only after the upgrade is finalized"
              runbook: docs/erasure.md#what-still-waits
      - {eval_time: 35m, alertname: DuologUploadLag, exp_alerts: []}
      - eval_time: 45m
        alertname: DuologUploadLag
        exp_alerts:
          - exp_labels: {severity: warning, instance: "one:8080", shard: broker-0}
            exp_annotations:
              summary: "uploads of shard broker-0 on one:8080 are 45m 0s behind"
              description: "records stay on local disks until they are uploaded; duolog doctor shows the last error"
              runbook: docs/tiered-storage.md#troubleshooting
      - {eval_time: 10m, alertname: DuologObjectStoreFailing, exp_alerts: []}
      - eval_time: 20m
        alertname: DuologObjectStoreFailing
        exp_alerts:
          - exp_labels: {severity: warning, instance: "one:8080"}
            exp_annotations:
              summary: "one:8080 cannot read, upload, delete or back up in the object store"
              description: "duolog doctor shows the task and its error"
              runbook: docs/tiered-storage.md#troubleshooting
  - name: a mirror alerts only for problems that last
    interval: 1m
    input_series:
      - {series: 'duolog_mirror_unhealthy{instance="one"}', values: '0 1 1 0 2x10'}
    alert_rule_test:
      - {eval_time: 6m, alertname: DuologMirrorProblems, exp_alerts: []}
      - eval_time: 10m
        alertname: DuologMirrorProblems
        exp_alerts:
          - exp_labels: {severity: warning, instance: one}
            exp_annotations:
              summary: "a mirror on one has stopped copying, or differs from its source"
              description: "duolog doctor shows the first problem and its remedy"
              runbook: docs/mirroring.md#problems
