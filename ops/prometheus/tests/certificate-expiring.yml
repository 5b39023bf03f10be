rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: a certificate has thirteen days left, then it is renewed
    interval: 15s
    input_series:
      - series: 'raftkafka_certificate_expiry_timestamp_seconds{cluster="main", instance="n1:9644", job="raftkafka", listener="SASL_SSL"}'
        values: '1123200x40 31536000x40'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaCertificateExpiring", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaCertificateExpiring", alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - labels: '{alertname="RaftKafkaCertificateExpiring"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaCertificateExpiring", alertstate="firing"})
        eval_time: 15m
        exp_samples: []
  - name: a certificate has a year left
    interval: 15s
    input_series:
      - series: 'raftkafka_certificate_expiry_timestamp_seconds{cluster="main", instance="n1:9644", job="raftkafka", listener="SASL_SSL"}'
        values: '31536000x60'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaCertificateExpiring", alertstate="firing"})
        eval_time: 12m
        exp_samples: []
  - name: a node refuses a renewal, then the file is corrected
    interval: 15s
    input_series:
      - series: 'raftkafka_file_problems{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x40 0x40'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaCannotRestart", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaCannotRestart", alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - labels: '{alertname="RaftKafkaCannotRestart"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaCannotRestart", alertstate="firing"})
        eval_time: 15m
        exp_samples: []
  - name: a keystore arrives a minute before its truststore
    interval: 15s
    input_series:
      - series: 'raftkafka_file_problems{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x4 0x40'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaCannotRestart", alertstate="firing"})
        eval_time: 6m
        exp_samples: []
