rule_files:
  - ../rules/recording.yml
  - ../rules/alerts.yml

evaluation_interval: 1m

tests:
  - name: the source writes faster than the link copies, the controller moves, and then the link catches up
    interval: 1m
    input_series:
      - series: 'raftkafka_link_topic_lag_records{cluster="main", instance="n1:9644", job="raftkafka", link="old", topic="orders"}'
        values: '0+3000x10 stale'
      - series: 'raftkafka_link_topic_lag_records{cluster="main", instance="n2:9644", job="raftkafka", link="old", topic="orders"}'
        values: '_x11 33000+3000x14 0x10'
      - series: 'raftkafka_partition_high_watermark{cluster="main", instance="n2:9644", job="raftkafka", topic="orders", partition="0"}'
        values: '0+1000x40'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 12m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RaftKafkaLinkLagging"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 30m
        exp_samples: []
  - name: one quiet topic is stuck a few records behind while a busy one keeps up
    interval: 1m
    input_series:
      - series: 'raftkafka_link_topic_lag_records{cluster="main", instance="n1:9644", job="raftkafka", link="old", topic="orders"}'
        values: '50000x30'
      - series: 'raftkafka_partition_high_watermark{cluster="main", instance="n2:9644", job="raftkafka", topic="orders", partition="0"}'
        values: '0+6000000x30'
      - series: 'raftkafka_link_topic_lag_records{cluster="main", instance="n1:9644", job="raftkafka", link="old", topic="audit"}'
        values: '3x30'
      - series: 'raftkafka_partition_high_watermark{cluster="main", instance="n2:9644", job="raftkafka", topic="audit", partition="0"}'
        values: '70x30'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RaftKafkaLinkLagging"}'
            value: 1
  - name: a topic whose high watermarks have no series is stuck
    interval: 1m
    input_series:
      - series: 'raftkafka_link_topic_lag_records{cluster="main", instance="n1:9644", job="raftkafka", link="old", topic="orders"}'
        values: '3x30'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RaftKafkaLinkLagging"}'
            value: 1
  - name: a busy topic is always half a second behind
    interval: 1m
    input_series:
      - series: 'raftkafka_link_topic_lag_records{cluster="main", instance="n1:9644", job="raftkafka", link="old", topic="orders"}'
        values: '50000x30'
      - series: 'raftkafka_partition_high_watermark{cluster="main", instance="n2:9644", job="raftkafka", topic="orders", partition="0"}'
        values: '0+6000000x30'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 30m
        exp_samples: []
  - name: the first copy takes ten hours
    interval: 1m
    input_series:
      - series: 'raftkafka_link_topic_lag_records{cluster="main", instance="n1:9644", job="raftkafka", link="old", topic="orders"}'
        values: '600000-1000x30'
      - series: 'raftkafka_partition_high_watermark{cluster="main", instance="n2:9644", job="raftkafka", topic="orders", partition="0"}'
        values: '0+1500x30'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkLagging", alertstate="firing"})
        eval_time: 30m
        exp_samples: []
  - name: the source is down for 20 minutes
    interval: 1m
    input_series:
      - series: 'raftkafka_link_source_silence_seconds{cluster="main", instance="n1:9644", job="raftkafka", link="old"}'
        values: '0 0 60+60x19 0x5'
      - series: 'raftkafka_link_problems{cluster="main", instance="n1:9644", job="raftkafka", link="old"}'
        values: '0 0 1x19 0x5'
      - series: 'raftkafka_link_topics{cluster="main", instance="n1:9644", job="raftkafka", link="old", state="stopped"}'
        values: '0x30'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkSourceUnreachable", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkSourceUnreachable", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="RaftKafkaLinkSourceUnreachable"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkProblems", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkSourceUnreachable", alertstate="firing"})
        eval_time: 23m
        exp_samples: []
  - name: the source restarts
    interval: 1m
    input_series:
      - series: 'raftkafka_link_source_silence_seconds{cluster="main", instance="n1:9644", job="raftkafka", link="old"}'
        values: '0 0 45 0x10'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkSourceUnreachable", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkSourceUnreachable", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
  - name: the source deletes a topic, and an operator deletes the copy later
    interval: 1m
    input_series:
      - series: 'raftkafka_link_topics{cluster="main", instance="n1:9644", job="raftkafka", link="old", state="stopped"}'
        values: '0 0 1x19 0x5'
      - series: 'raftkafka_link_problems{cluster="main", instance="n1:9644", job="raftkafka", link="old"}'
        values: '0 0 1x19 0x5'
      - series: 'raftkafka_link_source_silence_seconds{cluster="main", instance="n1:9644", job="raftkafka", link="old"}'
        values: '0x30'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkTopicStopped", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkTopicStopped", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - labels: '{alertname="RaftKafkaLinkTopicStopped"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkProblems", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkTopicStopped", alertstate="firing"})
        eval_time: 23m
        exp_samples: []
  - name: the link may not read a topic until it gets the right
    interval: 1m
    input_series:
      - series: 'raftkafka_link_problems{cluster="main", instance="n1:9644", job="raftkafka", link="old"}'
        values: '0 0 1x19 0x5'
      - series: 'raftkafka_link_topics{cluster="main", instance="n1:9644", job="raftkafka", link="old", state="stopped"}'
        values: '0x30'
      - series: 'raftkafka_link_source_silence_seconds{cluster="main", instance="n1:9644", job="raftkafka", link="old"}'
        values: '0x30'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkProblems", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkProblems", alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - labels: '{alertname="RaftKafkaLinkProblems"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkTopicStopped", alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertname="RaftKafkaLinkProblems", alertstate="firing"})
        eval_time: 23m
        exp_samples: []
