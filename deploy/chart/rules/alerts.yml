# `critical`: reads or writes are failing, or will fail after one more fault. Respond immediately.
# `warning`: the cluster is degraded or slow. Respond during working hours.
# `runbook_url` is a path in this repository. Prefix it with the URL of your copy.

groups:
  - name: raftkafka-alerts
    rules:
      - alert: RaftKafkaNodeDown
        expr: up{job="raftkafka"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Prometheus could not read the metrics of {{ $labels.instance }} for a minute. The node is down, stuck or unreachable."
          runbook_url: ops/runbooks/node-down.md

      - alert: RaftKafkaNoQuorum
        expr: max by (cluster) (raftkafka_raft_has_quorum) == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "cluster {{ $labels.cluster }} has no controller"
          description: "The voters cannot form a majority. Topics cannot change and failed leaders are not replaced. Writes stop after the session timeout."
          runbook_url: ops/runbooks/no-quorum.md

      - alert: RaftKafkaBackgroundTaskFailing
        expr: increase(raftkafka_background_failures_total[10m]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the task '{{ $labels.task }}' has failed on {{ $labels.instance }}"
          description: "An unexpected exception has stopped one {{ $labels.unit }}. The node's log has the traceback."
          runbook_url: ops/runbooks/background-task-failing.md

      - alert: RaftKafkaBackgroundWorkStuck
        expr: max by (cluster, instance, task) (raftkafka_background_problems) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the task '{{ $labels.task }}' does not get its work done on {{ $labels.instance }}"
          description: "The task keeps failing or makes no progress. rk cluster status names its subjects, the cause and the remedy."
          runbook_url: ops/runbooks/background-work-stuck.md

      - alert: RaftKafkaVoterWithoutVote
        expr: min by (cluster, voter) (raftkafka_raft_voter_has_vote) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "voter {{ $labels.voter }} of cluster {{ $labels.cluster }} has no vote"
          description: "Node {{ $labels.voter }} is not connected to the controller or has lost its Raft files. The cluster tolerates one failure fewer."
          runbook_url: ops/runbooks/voter-without-vote.md

      # A single node is always at risk, so only its disk is reported.
      - alert: RaftKafkaAtRisk
        expr: |
          (
            max by (cluster, kind) (raftkafka_cluster_risks{severity="at_risk"}) > 0
            and on (cluster) sum by (cluster) (raftkafka_cluster_brokers) > 1
          )
          or max by (cluster, kind) (raftkafka_cluster_risks{kind="disk_without_room"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "one more fault stops a part of cluster {{ $labels.cluster }} ({{ $labels.kind }})"
          description: "Reads, writes or the controller stop if one node stops or a disk fills up. rk cluster status names the nodes, the topics and the remedy."
          runbook_url: ops/runbooks/at-risk.md

      - alert: RaftKafkaPartitionsWithoutLeader
        expr: max by (cluster) (raftkafka_cluster_partitions_without_leader) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions of cluster {{ $labels.cluster }} have no leader"
          description: "{{ $value }} partitions cannot be read or written. Every replica with all committed records is down or has lost its log."
          runbook_url: ops/runbooks/partitions-without-leader.md

      - alert: RaftKafkaUnderMinIsr
        expr: sum by (cluster) (raftkafka_under_min_isr_partitions) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions of cluster {{ $labels.cluster }} refuse acks=all"
          description: "{{ $value }} partitions have fewer in-sync replicas than min.insync.replicas. Producers with acks=all get NOT_ENOUGH_REPLICAS."
          runbook_url: ops/runbooks/under-min-isr.md

      - alert: RaftKafkaUnderReplicated
        expr: sum by (cluster) (raftkafka_under_replicated_partitions) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions of cluster {{ $labels.cluster }} are missing replicas"
          description: "{{ $value }} partitions have had out-of-sync replicas for five minutes. One more failure may stop writes."
          runbook_url: ops/runbooks/under-replicated.md

      - alert: RaftKafkaLogDirectoryOffline
        expr: raftkafka_log_directory_online == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "log directory {{ $labels.directory }} of {{ $labels.instance }} is offline"
          description: "A write or an fsync in {{ $labels.directory }} failed, or the directory is missing. Its replicas stay offline until the node restarts with a working disk."
          runbook_url: ops/runbooks/log-directory-offline.md

      - alert: RaftKafkaDiskHangs
        expr: raftkafka_disk_hung == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "the disk of {{ $labels.directory }} on {{ $labels.instance }} hangs"
          description: "A read, a write or an fsync in {{ $labels.directory }} neither ends nor fails. The node hands over what another replica can lead. Its other partitions wait for the disk."
          runbook_url: ops/runbooks/disk-hangs.md

      - alert: RaftKafkaDiskFilling
        expr: |
          predict_linear(raftkafka_log_directory_free_bytes[1h], 4 * 3600) < 0
            and raftkafka_log_directory_free_bytes / raftkafka_log_directory_capacity_bytes < 0.5
          or raftkafka_log_directory_free_bytes / raftkafka_log_directory_capacity_bytes < 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "the disk of {{ $labels.directory }} on {{ $labels.instance }} is filling up"
          description: "{{ $labels.directory }} has less than 5% free, or will be full within four hours at the current rate. A full disk accepts no records."
          runbook_url: ops/runbooks/disk-filling.md

      # `rk group redrive` keeps its progress in a share group without members, whose lag is no backlog.
      - alert: RaftKafkaConsumerLagGrowing
        expr: |
          raftkafka:group_topic_lag:records > 1000
            and deriv(raftkafka:group_topic_lag:records[10m]) > 0
          or
          raftkafka:share_group_topic_lag:records{group!~".*[.]redrive"} > 1000
            and deriv(raftkafka:share_group_topic_lag:records[10m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "group {{ $labels.group }} is falling behind on {{ $labels.topic }}"
          description: "Group {{ $labels.group }} is {{ $value }} records behind on topic {{ $labels.topic }}. The lag has grown for 15 minutes."
          runbook_url: ops/runbooks/consumer-lag-growing.md

      # increase() misses what a counter has when it is first scraped. The first part therefore takes the value of a
      # series that is younger than ten minutes, and younger than the other series of its node.
      - alert: RaftKafkaDeadLetters
        expr: |
          sum by (cluster, group) (
            raftkafka_share_group_dead_letters_total > 0
              and count_over_time(raftkafka_share_group_dead_letters_total[10m])
                < on (cluster, instance) group_left () count_over_time(raftkafka_share_sessions[10m])
            or increase(raftkafka_share_group_dead_letters_total[10m])
          ) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "share group {{ $labels.group }} has new dead letters"
          description: "Share group {{ $labels.group }} has given up about {{ $value | printf \"%.0f\" }} records within ten minutes. They are in its dead-letter topic."
          runbook_url: ops/runbooks/dead-letters.md

      - alert: RaftKafkaDeadLettersBlocked
        expr: sum by (cluster, group) (raftkafka_share_group_dead_letters_blocked) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "share group {{ $labels.group }} cannot write its dead letters"
          description: "{{ $value }} failed records of share group {{ $labels.group }} wait for their dead letters. A partition stops delivering when too many wait."
          runbook_url: ops/runbooks/dead-letters-blocked.md

      - alert: RaftKafkaDeliveryLate
        expr: max by (cluster, topic) (raftkafka_schedule_late_seconds) > 60
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: "schedule {{ $labels.topic }} delivers late"
          description: "The delivery of schedule {{ $labels.topic }} is {{ $value | humanizeDuration }} late. `rk schedule list` names the obstacle."
          runbook_url: ops/runbooks/delivery-late.md

      # The first part is that of RaftKafkaDeadLetters. The second covers a node that returns from a long outage, during
      # which records have outlived their retention: all its series are equally young.
      - alert: RaftKafkaRecordsLost
        expr: |
          sum by (cluster, group, outcome) (
            raftkafka_share_group_lost_records_total{outcome!="compacted"} > 0
              and count_over_time(raftkafka_share_group_lost_records_total[10m])
                < on (cluster, instance) group_left () count_over_time(raftkafka_share_sessions[10m])
            or raftkafka_share_group_lost_records_total{outcome!="compacted"} > 0
              and on (cluster, instance) max_over_time(up[5m] offset 5m) == 0
            or increase(raftkafka_share_group_lost_records_total{outcome!="compacted"}[10m])
          ) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "share group {{ $labels.group }} has lost records: {{ $labels.outcome }}"
          description: "About {{ $value | printf \"%.0f\" }} records have left share group {{ $labels.group }} as {{ $labels.outcome }} within ten minutes. No worker has accepted them, and they have no dead letters."
          runbook_url: ops/runbooks/records-lost.md

      # A busy topic always lags a little, so its lag is compared with what the link copies in a minute. A backlog that
      # will be gone within a day does not count.
      - alert: RaftKafkaLinkLagging
        expr: |
          sum by (cluster, link) (
            raftkafka:link_topic_lag:records > 0
              unless raftkafka:link_topic_lag:records <= 60 * raftkafka:link_topic_copied:rate5m
              unless predict_linear(raftkafka:link_topic_lag:records[10m], 24 * 3600) < 0
          )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "link {{ $labels.link }} of cluster {{ $labels.cluster }} does not catch up"
          description: "Topics of link {{ $labels.link }} are {{ $value }} records behind the source, and have not caught up for 15 minutes. These records are missing here if the source is lost."
          runbook_url: ops/runbooks/link-lagging.md

      - alert: RaftKafkaLinkSourceUnreachable
        expr: max by (cluster, link) (raftkafka_link_source_silence_seconds) > 30
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "the source of link {{ $labels.link }} does not answer"
          description: "The source of link {{ $labels.link }} has not answered cluster {{ $labels.cluster }} for {{ $value | humanizeDuration }}. It is down or unreachable, or refuses the login."
          runbook_url: ops/runbooks/link-lagging.md

      - alert: RaftKafkaLinkTopicStopped
        expr: max by (cluster, link) (raftkafka_link_topics{state="stopped"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} topics of link {{ $labels.link }} are stopped"
          description: "The source has truncated or deleted {{ $value }} topics of link {{ $labels.link }}. Their copies in cluster {{ $labels.cluster }} stay readable, and get no new records until you act."
          runbook_url: ops/runbooks/link-lagging.md

      - alert: RaftKafkaLinkProblems
        expr: |
          max by (cluster, link) (raftkafka_link_problems)
            - max by (cluster, link) (raftkafka_link_topics{state="stopped"}) > 0
          unless max by (cluster, link) (raftkafka_link_source_silence_seconds) > 30
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "link {{ $labels.link }} of cluster {{ $labels.cluster }} cannot copy everything"
          description: "Link {{ $labels.link }} has had problems for 15 minutes, such as a partition or a group that does not advance. rk link status lists them."
          runbook_url: ops/runbooks/link-lagging.md

      - alert: RaftKafkaUploadsStalled
        expr: max by (cluster, instance) (raftkafka_tier_upload_stall_seconds) > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not upload to the object store"
          description: "A partition led by {{ $labels.instance }} has uploaded nothing for {{ $value | humanizeDuration }}, although segments are due. They stay on the disks, which fill up."
          runbook_url: ops/runbooks/object-store.md

      - alert: RaftKafkaObjectStoreFailing
        expr: sum by (cluster, work) (raftkafka_tier_problems{work!="backup"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the object store of cluster {{ $labels.cluster }} fails ({{ $labels.work }})"
          description: "The object store is unreachable, refuses the credentials, lacks an object or belongs to another cluster. rk cluster status shows the error."
          runbook_url: ops/runbooks/object-store.md

      - alert: RaftKafkaBackupIsOld
        expr: |
          time() - max by (cluster) (raftkafka_backup_last_point_timestamp_seconds) > 300
          unless time() - max by (cluster) (raftkafka_backup_last_point_timestamp_seconds)
            < 3 * max by (cluster) (raftkafka_backup_interval_seconds)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the backup of cluster {{ $labels.cluster }} has no recent complete point"
          description: "A restore would lack all that was written since the last complete point. rk backup status shows its age and the cause."
          runbook_url: ops/runbooks/backup-is-old.md

      - alert: RaftKafkaHangingTransaction
        expr: sum by (cluster) (raftkafka_partitions_with_hanging_transaction) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} partitions of cluster {{ $labels.cluster }} have a hanging transaction"
          description: "{{ $value }} partitions have a transaction that has been open for longer than transaction.max.timeout.ms. Consumers with isolation.level=read_committed cannot read past it."
          runbook_url: ops/runbooks/hanging-transaction.md

      - alert: RaftKafkaElectionStorm
        expr: raftkafka:raft_elections:count10m > 3
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the controller of cluster {{ $labels.cluster }} keeps changing"
          description: "A node that kept running saw {{ $value }} new Raft leaders within ten minutes. Each election delays metadata changes by up to a second."
          runbook_url: ops/runbooks/election-storm.md

      - alert: RaftKafkaEventLoopStalls
        expr: raftkafka:event_loop_stalls:increase5m > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} stalls"
          description: "The event loop of {{ $labels.instance }} had {{ $value | printf \"%.0f\" }} stalls of over 250 ms in five minutes. Stalls delay clients and can trigger a controller election."
          runbook_url: ops/runbooks/event-loop-stalls.md

      - alert: RaftKafkaSlowSync
        expr: |
          raftkafka:log_sync_seconds:p99_5m > 0.25
          or raftkafka:raft_sync_seconds:p99_5m > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "the disk of {{ $labels.instance }} has slow fsyncs"
          description: "The p99 fsync time of {{ $labels.instance }} is {{ $value | humanizeDuration }}. This delays metadata changes and writes with acks=all."
          runbook_url: ops/runbooks/slow-sync.md

      - alert: RaftKafkaClockSkew
        expr: |
          abs(
            raftkafka:clock_offset:seconds
              - on (cluster) group_left () quantile by (cluster) (0.5, raftkafka:clock_offset:seconds)
          ) > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "the clock of {{ $labels.instance }} is off"
          description: "The clock of {{ $labels.instance }} differs by {{ $value | humanizeDuration }} from that of the other nodes. This affects retention and record timestamps."
          runbook_url: ops/runbooks/clock-skew.md

      - alert: RaftKafkaCannotRestart
        expr: raftkafka_file_problems > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} could not start again from its files"
          description: "{{ $labels.instance }} runs with its previous certificate, secret or settings, because the new ones would not work. Do not restart it. rk cluster status names the file."
          runbook_url: ops/runbooks/certificate-expiring.md

      - alert: RaftKafkaCertificateExpiring
        expr: raftkafka_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "a certificate of {{ $labels.instance }} expires soon"
          description: "The certificate of listener {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}. After that, new connections from clients and nodes fail."
          runbook_url: ops/runbooks/certificate-expiring.md
