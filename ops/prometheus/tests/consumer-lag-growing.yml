rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: the group stands still while records arrive, seen by its coordinator
    interval: 15s
    input_series:
      - series: 'raftkafka_group_lag_records{cluster="main", instance="n1:9644", job="raftkafka", group="billing", topic="orders", partition="0"}'
        values: '0+100x160'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaConsumerLagGrowing", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaConsumerLagGrowing", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="RaftKafkaConsumerLagGrowing"}'
            value: 1
  - name: the coordinator has no replica, the watermark comes from another node
    interval: 15s
    input_series:
      - series: 'raftkafka_group_committed_offset{cluster="main", instance="n1:9644", job="raftkafka", group="billing", topic="orders", partition="0"}'
        values: '500x160'
      - series: 'raftkafka_partition_high_watermark{cluster="main", instance="n2:9644", job="raftkafka", topic="orders", partition="0"}'
        values: '500+100x160'
      - series: 'raftkafka_partition_high_watermark{cluster="main", instance="n3:9644", job="raftkafka", topic="orders", partition="0"}'
        values: '400+100x160'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaConsumerLagGrowing", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaConsumerLagGrowing", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="RaftKafkaConsumerLagGrowing"}'
            value: 1
  - name: far behind, but catching up
    interval: 15s
    input_series:
      - series: 'raftkafka_group_lag_records{cluster="main", instance="n1:9644", job="raftkafka", group="billing", topic="orders", partition="0"}'
        values: '90000-100x160'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaConsumerLagGrowing", alertstate="firing"})
        eval_time: 35m
        exp_samples: []
  - name: a few hundred behind is the pace of commits
    interval: 15s
    input_series:
      - series: 'raftkafka_group_lag_records{cluster="main", instance="n1:9644", job="raftkafka", group="billing", topic="orders", partition="0"}'
        values: '0+1x160'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaConsumerLagGrowing", alertstate="firing"})
        eval_time: 35m
        exp_samples: []
  - name: the backlog of a share group grows
    interval: 15s
    input_series:
      - series: 'raftkafka_share_group_lag_records{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", topic="mails", partition="0"}'
        values: '0+100x160'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaConsumerLagGrowing", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaConsumerLagGrowing", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - labels: '{alertname="RaftKafkaConsumerLagGrowing"}'
            value: 1
  - name: the coordinator of a share group has no replica, and retention passes the group
    interval: 15s
    input_series:
      - series: 'raftkafka_share_group_next_offset{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", topic="mails", partition="0"}'
        values: '500x20'
      - series: 'raftkafka_share_group_unfinished_records{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", topic="mails", partition="0"}'
        values: '7x10 0x10'
      - series: 'raftkafka_partition_high_watermark{cluster="main", instance="n2:9644", job="raftkafka", topic="mails", partition="0"}'
        values: '900x20'
      - series: 'raftkafka_partition_log_start_offset{cluster="main", instance="n2:9644", job="raftkafka", topic="mails", partition="0"}'
        values: '0x10 600x10'
    promql_expr_test:
      - expr: sum(raftkafka:share_group_topic_lag:records)
        eval_time: 1m
        exp_samples:
          - labels: '{}'
            value: 407
      - expr: sum(raftkafka:share_group_topic_lag:records)
        eval_time: 4m
        exp_samples:
          - labels: '{}'
            value: 300
  - name: dead letters pile up and are not sent back
    interval: 15s
    input_series:
      - series: 'raftkafka_share_group_lag_records{cluster="main", instance="n1:9644", job="raftkafka", group="mailer.redrive", topic="dlq.mailer", partition="0"}'
        values: '0+100x160'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaConsumerLagGrowing", alertstate="firing"})
        eval_time: 30m
        exp_samples: []
