rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: the rounds fail for twenty minutes, which does not blame the store
    interval: 15s
    input_series:
      - series: 'raftkafka_backup_last_point_timestamp_seconds{cluster="main", job="raftkafka", instance="n1:9644"}'
        values: '0+15x20 300x79 1515+15x20'
      - series: 'raftkafka_backup_interval_seconds{cluster="main", job="raftkafka", instance="n1:9644"}'
        values: '10x130'
      - series: 'raftkafka_tier_problems{cluster="main", job="raftkafka", instance="n1:9644", work="backup"}'
        values: '0x20 1x79 0x20'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaObjectStoreFailing", alertstate="firing"})
        eval_time: 16m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackupIsOld", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackupIsOld", alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - labels: '{alertname="RaftKafkaBackupIsOld"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackupIsOld", alertstate="firing"})
        eval_time: 27m
        exp_samples: []
  - name: one node is cut off and knows only an old point
    interval: 15s
    input_series:
      - series: 'raftkafka_backup_last_point_timestamp_seconds{cluster="main", job="raftkafka", instance="n1:9644"}'
        values: '0+15x100'
      - series: 'raftkafka_backup_last_point_timestamp_seconds{cluster="main", job="raftkafka", instance="n2:9644"}'
        values: '0x100'
      - series: 'raftkafka_backup_interval_seconds{cluster="main", job="raftkafka", instance="n1:9644"}'
        values: '10x100'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackupIsOld", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
  - name: an interval of ten minutes allows older points
    interval: 15s
    input_series:
      - series: 'raftkafka_backup_last_point_timestamp_seconds{cluster="main", job="raftkafka", instance="n1:9644"}'
        values: '1x160'
      - series: 'raftkafka_backup_interval_seconds{cluster="main", job="raftkafka", instance="n1:9644"}'
        values: '600x160'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackupIsOld", alertstate="firing"})
        eval_time: 33m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaBackupIsOld", alertstate="firing"})
        eval_time: 37m
        exp_samples:
          - labels: '{alertname="RaftKafkaBackupIsOld"}'
            value: 1
