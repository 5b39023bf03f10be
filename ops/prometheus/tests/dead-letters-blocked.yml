rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: the topic is missing, and the source partition gets another leader meanwhile
    interval: 15s
    input_series:
      - series: 'raftkafka_share_group_dead_letters_blocked{cluster="main", instance="n1:9644", job="raftkafka", group="mailer"}'
        values: '0x8 3x10 0x60'
      - series: 'raftkafka_share_group_dead_letters_blocked{cluster="main", instance="n2:9644", job="raftkafka", group="mailer"}'
        values: '0x18 3x30 0x30'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLettersBlocked", alertstate="firing"})
        eval_time: 6m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLettersBlocked", alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - labels: '{alertname="RaftKafkaDeadLettersBlocked"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLettersBlocked", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
  - name: the dead-letter topic is without a leader for a moment
    interval: 15s
    input_series:
      - series: 'raftkafka_share_group_dead_letters_blocked{cluster="main", instance="n1:9644", job="raftkafka", group="mailer"}'
        values: '0x4 9x2 0x40'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLettersBlocked", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDeadLettersBlocked", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
