# Expressions shared by dashboards and alerts.

groups:
  - name: raftkafka-recording
    rules:
      # The most new leaders that one node has seen since its start. A rolling restart resets each node's count, so planned
      # elections do not add up. `increase` would count the first leader after each start, and extrapolate 3 to 3.1.
      - record: raftkafka:raft_elections:count10m
        expr: |
          max by (cluster) (
            clamp_min(
              raftkafka_raft_leader_changes_total - clamp_min(min_over_time(raftkafka_raft_leader_changes_total[10m]), 1),
              0
            )
          )

      # A coordinator exports the lag if it has a replica of the partition. Otherwise, subtract the committed offset from
      # the largest high watermark that any node reports. See docs/design/tooling.md.
      - record: raftkafka:group_lag:records
        expr: |
          max by (cluster, group, topic, partition) (raftkafka_group_lag_records)
          or
          clamp_min(
            max by (cluster, topic, partition) (raftkafka_partition_high_watermark)
              - on (cluster, topic, partition) group_right ()
                max by (cluster, group, topic, partition) (raftkafka_group_committed_offset >= 0),
            0
          )
      - record: raftkafka:group_topic_lag:records
        expr: sum by (cluster, group, topic) (raftkafka:group_lag:records)

      # The same for share groups. Without a replica, add the unfinished records to those that are still in the log and
      # were never delivered.
      - record: raftkafka:share_group_lag:records
        expr: |
          max by (cluster, group, topic, partition) (raftkafka_share_group_lag_records)
          or
          max by (cluster, group, topic, partition) (raftkafka_share_group_unfinished_records)
          + clamp_min(
            max by (cluster, topic, partition) (raftkafka_partition_high_watermark)
              - on (cluster, topic, partition) group_right ()
                max by (cluster, group, topic, partition) (raftkafka_share_group_next_offset),
            0
          )
          - clamp_min(
            max by (cluster, topic, partition) (raftkafka_partition_log_start_offset)
              - on (cluster, topic, partition) group_right ()
                max by (cluster, group, topic, partition) (raftkafka_share_group_next_offset),
            0
          )
      - record: raftkafka:share_group_topic_lag:records
        expr: sum by (cluster, group, topic) (raftkafka:share_group_lag:records)

      # The offset of each node's clock from Prometheus's clock, accurate to the duration of a scrape.
      - record: raftkafka:clock_offset:seconds
        expr: raftkafka_clock_seconds - timestamp(raftkafka_clock_seconds)

      - record: raftkafka:log_sync_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(raftkafka_log_sync_seconds_bucket[5m])))
      - record: raftkafka:raft_sync_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(raftkafka_raft_sync_seconds_bucket[5m])))
      - record: raftkafka:raft_commit_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (cluster, le) (rate(raftkafka_raft_commit_seconds_bucket[5m])))
      - record: raftkafka:event_loop_delay_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (cluster, instance, le) (rate(raftkafka_event_loop_delay_seconds_bucket[5m])))
      - record: raftkafka:request_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (cluster, api, le) (rate(raftkafka_request_duration_seconds_bucket[5m])))

      # Event loop stalls of more than 250 ms.
      - record: raftkafka:event_loop_stalls:increase5m
        expr: |
          increase(raftkafka_event_loop_delay_seconds_count[5m])
            - ignoring (le) increase(raftkafka_event_loop_delay_seconds_bucket{le="0.25"}[5m])

      - record: raftkafka:topic_bytes_in:rate5m
        expr: sum by (cluster, topic) (rate(raftkafka_partition_bytes_in_total[5m]))
      - record: raftkafka:topic_records_in:rate5m
        expr: sum by (cluster, topic) (rate(raftkafka_partition_records_in_total[5m]))
      - record: raftkafka:topic_bytes_out:rate5m
        expr: sum by (cluster, topic) (rate(raftkafka_partition_bytes_out_total[5m]))

      # Two nodes report a link for a moment while the controller moves.
      - record: raftkafka:link_topic_lag:records
        expr: max by (cluster, link, topic) (raftkafka_link_topic_lag_records)
      # Like the lag, this rate counts offsets, including the gaps of a compacted topic.
      - record: raftkafka:link_topic_copied:rate5m
        expr: |
          sum by (cluster, topic) (max by (cluster, topic, partition) (deriv(raftkafka_partition_high_watermark[5m])))
            * on (cluster, topic) group_right () group by (cluster, link, topic) (raftkafka_link_topic_lag_records)
