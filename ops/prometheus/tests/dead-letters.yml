rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: one letter, and then none
    interval: 15s
    input_series:
      - series: 'raftkafka_share_sessions{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x160'
      - series: 'raftkafka_share_group_dead_letters_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer"}'
        values: '0x20 1x140'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - labels: '{alertname="RaftKafkaDeadLetters"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 17m
        exp_samples: []
  - name: the first scrape of a new group already shows its only letter
    interval: 15s
    input_series:
      - series: 'raftkafka_share_sessions{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x160'
      - series: 'raftkafka_share_group_dead_letters_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer"}'
        values: '_x60 1x100'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - labels: '{alertname="RaftKafkaDeadLetters"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 27m
        exp_samples: []
  - name: a node restarts, and writes a letter before it is scraped again
    interval: 15s
    input_series:
      - series: 'raftkafka_share_sessions{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x60 _x4 1x90'
      - series: 'raftkafka_share_group_dead_letters_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer"}'
        values: '7x60 _x4 1x90'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 19m
        exp_samples:
          - labels: '{alertname="RaftKafkaDeadLetters"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 28m
        exp_samples: []
  - name: there are only old letters while Prometheus starts, misses some scrapes, and the series ends
    interval: 15s
    input_series:
      - series: 'raftkafka_share_sessions{cluster="main", instance="n1:9644", job="raftkafka"}'
        values: '1x40 _x4 1x115'
      - series: 'raftkafka_share_group_dead_letters_total{cluster="main", instance="n1:9644", job="raftkafka", group="mailer"}'
        values: '7x40 _x4 7x40 stale'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 13m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLetters", alertstate="firing"})
        eval_time: 25m
        exp_samples: []
