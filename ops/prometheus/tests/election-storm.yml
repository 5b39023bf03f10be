rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: a new leader every two minutes
    interval: 15s
    input_series:
      - series: 'raftkafka_raft_leader_changes_total{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x8 2x8 3x8 4x8 5x8 6x8 7x8'
      - series: 'raftkafka_raft_leader_changes_total{cluster="main", instance="n2:9644", job="raftkafka"}'
        values: '1x8 2x8 3x8 4x8 5x8 6x8 7x8'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaElectionStorm", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaElectionStorm", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - labels: '{alertname="RaftKafkaElectionStorm"}'
            value: 1
  - name: one fail-over, and one back
    interval: 15s
    input_series:
      - series: 'raftkafka_raft_leader_changes_total{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x8 2x8 3x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaElectionStorm", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaElectionStorm", alertstate="firing"})
        eval_time: 12m
        exp_samples: []
  - name: day one, and four rolling restarts that each end with the controller
    interval: 15s
    input_series:
      - series: 'raftkafka_raft_leader_changes_total{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '0 1x7 1 2x6 0 1 2x6 1 2x6 1 2x30'
      - series: 'raftkafka_raft_leader_changes_total{cluster="main", instance="n2:9644", job="raftkafka"}'
        values: '0 1x7 1 2x6 2 1 1x6 1 2x6 2 1x30'
      - series: 'raftkafka_raft_leader_changes_total{cluster="main", instance="n3:9644", job="raftkafka"}'
        values: '0 1x7 1 1x6 1 1 2x6 2 1x6 1 2x30'
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="RaftKafkaElectionStorm"}[1h])
        eval_time: 15m
        exp_samples: []
  - name: three new leaders after the first
    interval: 15s
    input_series:
      - series: 'raftkafka_raft_leader_changes_total{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '0 1x7 2x8 3x8 4x40'
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname="RaftKafkaElectionStorm"}[1h])
        eval_time: 15m
        exp_samples: []
  - name: the fourth new leader, while another node keeps restarting
    interval: 15s
    input_series:
      - series: 'raftkafka_raft_leader_changes_total{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x7 2x4 3x4 4x4 5x40'
      - series: 'raftkafka_raft_leader_changes_total{cluster="main", instance="n2:9644", job="raftkafka"}'
        values: '1x7 0 1x3 0 1x3 0 1x44'
    alert_rule_test:
      - alertname: RaftKafkaElectionStorm
        eval_time: 8m
        exp_alerts:
          - exp_labels: {cluster: main, severity: warning}
            exp_annotations:
              summary: the controller of cluster main keeps changing
              description: A node that kept running saw 4 new Raft leaders within ten minutes. Each election delays metadata changes by up to a second.
              runbook_url: ops/runbooks/election-storm.md
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaElectionStorm", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
