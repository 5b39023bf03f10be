rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: one record is given up, and a little later others expire
    interval: 15s
    input_series:
      - series: 'up{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x160'
      - series: 'raftkafka_share_sessions{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x160'
      - series: 'raftkafka_share_group_lost_records_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", outcome="given_up"}'
        values: '0x20 1x140'
      - series: 'raftkafka_share_group_lost_records_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", outcome="expired"}'
        values: '0x40 137x120'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - labels: '{alertname="RaftKafkaRecordsLost"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 13m
        exp_samples:
          - labels: '{alertname="RaftKafkaRecordsLost"}'
            value: 2
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 23m
        exp_samples: []
  - name: the first scrape of a new group already shows its only loss
    interval: 15s
    input_series:
      - series: 'up{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x160'
      - series: 'raftkafka_share_sessions{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x160'
      - series: 'raftkafka_share_group_lost_records_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", outcome="expired"}'
        values: '_x60 1x100'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - labels: '{alertname="RaftKafkaRecordsLost"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 27m
        exp_samples: []
  - name: records expire as soon as a node returns from a long outage
    interval: 15s
    input_series:
      - series: 'up{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x20 0x100 1x90'
      - series: 'raftkafka_share_sessions{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x20 _x101 1x90'
      - series: 'raftkafka_share_group_lost_records_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", outcome="expired"}'
        values: '_x122 137x90'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 29m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 33m
        exp_samples:
          - labels: '{alertname="RaftKafkaRecordsLost"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 42m
        exp_samples: []
  - name: compaction has removed records
    interval: 15s
    input_series:
      - series: 'up{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x160'
      - series: 'raftkafka_share_sessions{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x160'
      - series: 'raftkafka_share_group_lost_records_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", outcome="compacted"}'
        values: '_x20 5+5x140'
      - series: 'raftkafka_share_group_lost_records_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", outcome="expired"}'
        values: '_x20 0x140'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
  - name: there are only old losses while Prometheus starts and misses some scrapes
    interval: 15s
    input_series:
      - series: 'up{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x40 0x3 1x115'
      - series: 'raftkafka_share_sessions{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x40 _x4 1x115'
      - series: 'raftkafka_share_group_lost_records_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer", outcome="given_up"}'
        values: '7x40 _x4 7x115'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 13m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 21m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaRecordsLost", alertstate="firing"})
        eval_time: 25m
        exp_samples: []
