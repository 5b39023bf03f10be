rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: a task fails once
    interval: 15s
    input_series:
      - series: 'raftkafka_background_failures_total{cluster="main", instance="n1:9644", job="raftkafka", task="retention", unit="task"}'
        values: '0x8 1x80'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackgroundTaskFailing", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackgroundTaskFailing", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - labels: '{alertname="RaftKafkaBackgroundTaskFailing"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackgroundTaskFailing", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
  - name: a restart resets an old count
    interval: 15s
    input_series:
      - series: 'raftkafka_background_failures_total{cluster="main", instance="n1:9644", job="raftkafka", task="retention", unit="task"}'
        values: '3x8 0x80'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackgroundTaskFailing", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
