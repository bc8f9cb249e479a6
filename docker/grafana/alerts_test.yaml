# What the rules do with a few hours of metrics, by Prometheus' own promtool: make alerts-test.
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a node is down for two days, in a job of any name; another program of that job is none of ours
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
              summary: "one:8080 does not answer"
              description: "its log ends with one line that says why; /readyz says how far a start is"
              runbook: docs/troubleshooting.md#a-node-is-down
      - {<<: *down, eval_time: 2d}
  - name: one move that does not finish alerts, a series of moves does not; rack violations and skew alert once per cluster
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
              description: "duolog doctor names the shards and their nodes; check that those nodes run and have free space"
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
              description: "duolog doctor says why the balancer has not corrected it"
              runbook: docs/troubleshooting.md#the-cluster-is-unbalanced
  - name: corruption that is repaired at once warns; corruption that persists is critical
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
              description: "the node's log names file and position; check the health of the disk"
              runbook: docs/troubleshooting.md#corrupt-files
      - {eval_time: 2h, alertname: DuologCorruptionDetected, exp_alerts: []}
      - {eval_time: 10m, alertname: DuologCorruptionNotRepaired, exp_alerts: []}
      - eval_time: 30m
        alertname: DuologCorruptionNotRepaired
        exp_alerts:
          - exp_labels: {severity: critical, instance: "two:8080"}
            exp_annotations:
              summary: "two:8080 has corrupt files that are not repaired"
              description: "duolog doctor names them; the node's log says what the repair waits for"
              runbook: docs/troubleshooting.md#corrupt-files
