rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 15s

tests:
  - name: one of two disks hangs
    interval: 15s
    input_series:
      - series: 'raftkafka_disk_hung{cluster="main", instance="n1:9644", job="raftkafka", directory="/data/a"}'
        values: '0x4 1x20'
      - series: 'raftkafka_disk_hung{cluster="main", instance="n1:9644", job="raftkafka", directory="/data/b"}'
        values: '0x24'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDiskHangs", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDiskHangs", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="RaftKafkaDiskHangs"}'
            value: 1
  - name: both work
    interval: 15s
    input_series:
      - series: 'raftkafka_disk_hung{cluster="main", instance="n1:9644", job="raftkafka", directory="/data/a"}'
        values: '0x20'
      - series: 'raftkafka_disk_hung{cluster="main", instance="n1:9644", job="raftkafka", directory="/data/b"}'
        values: '0x20'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaDiskHangs", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
