rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: a task stands still for ten minutes
    interval: 15s
    input_series:
      - series: 'raftkafka_background_problems{cluster="main", instance="n1:9644", job="raftkafka", task="retention", symptom="stall"}'
        values: '1x40 stale'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackgroundWorkStuck", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackgroundWorkStuck", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - labels: '{alertname="RaftKafkaBackgroundWorkStuck"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackgroundWorkStuck", alertstate="firing"})
        eval_time: 11m
        exp_samples: []
  - name: a link's source restarts
    interval: 15s
    input_series:
      - series: 'raftkafka_background_problems{cluster="main", instance="n1:9644", job="raftkafka", task="link follower", symptom="error"}'
        values: '1x8 stale'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackgroundWorkStuck", alertstate="firing"})
        eval_time: 6m
        exp_samples: []
