"""The benchmark of delayed delivery: `python -m benchmarks schedules`.

Three nodes with default settings hold a schedule and its target, each with one partition and three replicas, and led by
different nodes. librdkafka writes `--records` values of 100 bytes, with random times within a year. The records that
become due during the run lie among them in random order, so that the leader has to collect them from many batches. They
are due at `--rate` for twice `--seconds`, and the schedule's leader gets SIGKILL halfway.

- memory: the largest growth of a node's resident set, from the empty topics until the kill. Target: 100 MB up to a
  million records, and 200 MB above.
- lateness: from a record's time until a librdkafka consumer has it, for those due at least a second before the kill.
  Target: 1 s at the 99th percentile.
- pause: the longest time without a record at the consumer after the kill. Target: 10 s.
- early, missing, repeated: by each record's time and number, and the target's end offset. Target: none.
- restart: from the start of all three nodes until the schedule's leader tells the right count. The page cache is warm.
- other writes: one librdkafka producer writes 100-byte records to a new topic, which the schedule's leader leads.
  Target: 0.95 of the rate without a schedule.

The writes go in turns to this cluster, while it delivers at `--rate`, and to a second cluster without a schedule. The
due records are written before each turn and are not read, so only the nodes' work competes with the producer.
"""
