"""What a backup costs the writers and the store, and how fast a restore is.

The benchmark runs without a route, with the small S3 server of `tiers`. A cluster has three nodes with default settings
and three replicas. `--scale` also shortens `backup.interval.ms`, so only a run without it counts.

- `writes`: Two clusters, without and with a backup, alternate at the workloads of `defaults`. Each gets three runs of
  2 s.
- `commits`: Two such clusters get two runs each, of 5 s and of one interval, with 100 and with 1,000 partitions. Four
  librdkafka producers each begin up to 25 transactions a second. A transaction writes to five partitions.
- `points`: Between two restore points, every one of 100 or 1,000 partitions is written, with about the same bytes in
  all. The store counts all requests of six intervals, one of which has a merge.
- `restores`: A new cluster of one node or three restores 1 GiB in 36 partitions. obstore downloads the same objects
  with 16 and with 64 requests at once, and the faster run counts. The store is SeaweedFS, or the small server with 50
  ms to the first byte.

- The store's processor time. A run of `writes` lies between two rounds of the backup, so the store is idle. The
  benchmark then waits for a complete restore point that has the run's records. The backup's work is the nodes'
  processor time until then, less that of the other cluster in the same time after its run. It lengthens the run in
  proportion to what the nodes and the client used during it. This assumes that the backup finds no idle core, and
  charges a whole round to 2 s of writes. Every sixth round is followed by a merge, which counts for its run.
- Noise. The loss compares two clusters, and varies as their rates do. On shared virtual cores, two clusters without a
  backup differ by up to a quarter in a run, so a median of nine runs can fall on either side of the target. The
  backup's share of the processor time comes from one cluster, and is steadier.
- Holds. A probe in each node times the holds, from the controller's first request to its last. Few commits meet a hold,
  so they show in the longest delay and seldom in the p99.
- A restore's time runs from the request for a plan until the topic is open. The target's download drops its bytes, but
  each node writes and syncs them. All processes share the cores and one disk, so three nodes write three times as much
  to it. The *download to files* writes and syncs as many copies.
"""
