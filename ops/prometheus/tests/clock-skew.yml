rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: one of three is two seconds ahead
    interval: 15s
    input_series:
      - series: 'raftkafka_clock_seconds{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '0.01+15x60'
      - series: 'raftkafka_clock_seconds{cluster="main", instance="n2:9644", job="raftkafka"}'
        values: '0.02+15x60'
      - series: 'raftkafka_clock_seconds{cluster="main", instance="n3:9644", job="raftkafka"}'
        values: '2+15x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaClockSkew", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaClockSkew", alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - labels: '{alertname="RaftKafkaClockSkew"}'
            value: 1
  - name: Prometheus' own clock is off, the nodes agree
    interval: 15s
    input_series:
      - series: 'raftkafka_clock_seconds{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '100.01+15x60'
      - series: 'raftkafka_clock_seconds{cluster="main", instance="n2:9644", job="raftkafka"}'
        values: '100.02+15x60'
      - series: 'raftkafka_clock_seconds{cluster="main", instance="n3:9644", job="raftkafka"}'
        values: '100+15x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaClockSkew", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
  - name: a single node has no other clock to differ from
    interval: 15s
    input_series:
      - series: 'raftkafka_clock_seconds{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '7+15x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaClockSkew", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
