rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: a node could not start again from its files
    interval: 15s
    input_series:
      - series: 'raftkafka_cluster_risks{cluster="main", instance="n1:9644", job="raftkafka", kind="cannot_restart", severity="at_risk"}'
        values: '1x80'
      - series: 'raftkafka_cluster_brokers{cluster="main", instance="n1:9644", job="raftkafka", state="active"}'
        values: '3x80'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaAtRisk", alertstate="firing"})
        eval_time: 17m
        exp_samples:
          - labels: '{alertname="RaftKafkaAtRisk"}'
            value: 1
  - name: a topic has one replica until it gets more
    interval: 15s
    input_series:
      - series: 'raftkafka_cluster_brokers{cluster="main", instance="n1:9644", job="raftkafka", state="active"}'
        values: '3x100'
      - series: 'raftkafka_cluster_risks{cluster="main", instance="n1:9644", job="raftkafka", kind="single_replica", severity="at_risk"}'
        values: '1x80 0x20'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaAtRisk", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaAtRisk", alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - labels: '{alertname="RaftKafkaAtRisk"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaAtRisk", alertstate="firing"})
        eval_time: 22m
        exp_samples: []
  - name: a restart is not worth a look
    interval: 15s
    input_series:
      - series: 'raftkafka_cluster_brokers{cluster="main", instance="n1:9644", job="raftkafka", state="active"}'
        values: '3x100'
      - series: 'raftkafka_cluster_risks{cluster="main", instance="n1:9644", job="raftkafka", kind="at_min_isr", severity="at_risk"}'
        values: '1x20 0x80'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaAtRisk", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaAtRisk", alertstate="firing"})
        eval_time: 16m
        exp_samples: []
  - name: a single node is not reported
    interval: 15s
    input_series:
      - series: 'raftkafka_cluster_brokers{cluster="main", instance="n1:9644", job="raftkafka", state="active"}'
        values: '1x100'
      - series: 'raftkafka_cluster_risks{cluster="main", instance="n1:9644", job="raftkafka", kind="single_replica", severity="at_risk"}'
        values: '1x100'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaAtRisk", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
  - name: the disk of a single node is reported
    interval: 15s
    input_series:
      - series: 'raftkafka_cluster_brokers{cluster="main", instance="n1:9644", job="raftkafka", state="active"}'
        values: '1x100'
      - series: 'raftkafka_cluster_risks{cluster="main", instance="n1:9644", job="raftkafka", kind="disk_without_room", severity="warning"}'
        values: '1x100'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaAtRisk", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RaftKafkaAtRisk"}'
            value: 1
