rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: uploads stop for twenty minutes
    interval: 15s
    input_series:
      - series: 'raftkafka_tier_upload_stall_seconds{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '0+15x80 0x20'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaUploadsStalled", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaUploadsStalled", alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - labels: '{alertname="RaftKafkaUploadsStalled"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaUploadsStalled", alertstate="firing"})
        eval_time: 22m
        exp_samples: []
  - name: a long backlog advances every few minutes
    interval: 15s
    input_series:
      - series: 'raftkafka_tier_upload_stall_seconds{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '0+15x20 0+15x20 0+15x20 0+15x20 0+15x20'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaUploadsStalled", alertstate="firing"})
        eval_time: 16m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaUploadsStalled", alertstate="firing"})
        eval_time: 25m
        exp_samples: []
  - name: another cluster has taken over, and the controller changes meanwhile
    interval: 15s
    input_series:
      - series: 'raftkafka_tier_problems{cluster="main", instance="n1:9644", job="raftkafka", work="claim"}'
        values: '0x4 1x10 0x60'
      - series: 'raftkafka_tier_problems{cluster="main", instance="n2:9644", job="raftkafka", work="claim"}'
        values: '0x14 1x30 0x30'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaObjectStoreFailing", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaObjectStoreFailing", alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - labels: '{alertname="RaftKafkaObjectStoreFailing"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaObjectStoreFailing", alertstate="firing"})
        eval_time: 13m
        exp_samples: []
  - name: the store restarts
    interval: 15s
    input_series:
      - series: 'raftkafka_tier_problems{cluster="main", instance="n1:9644", job="raftkafka", work="upload"}'
        values: '0x4 40x8 0x40'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaObjectStoreFailing", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaObjectStoreFailing", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
