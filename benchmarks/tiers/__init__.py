"""Tiered storage with real processes and a store that can be slow or down. `python -m benchmarks tiers` prints its tables.

The program moves itself into a network namespace without a route. The store is a small S3 server (`tiers/server.py`)
that uses `sendfile`, syncs nothing, and answers after 50 ms. With *limited* bandwidth, a connection carries 80 MB/s and
all together 500 MB/s. Nodes look for segments to upload and delete twice a second. The *thin* client sends Kafka's
Fetch with the default sizes, and checks only offsets.

- `outage`: Three nodes with three replicas take 1,000 records/s from librdkafka, upload segments, and serve remote
  readers from a cache of 8 MiB. Phases of 6 s alternate: the store works, is down, works, and takes 5 s. During a
  failure, one of the two consumers also asks for remote partitions.
- `backlog`: A node that has just started serves 1 GiB. obstore downloads the same objects with 16 and with 64 requests
  at once, and the faster run counts. librdkafka has `fetch.queue.backoff.ms=10`.
- `crowds`: Thin clients read different offsets of 2 GiB, with limited bandwidth. A *slow* one fetches once a second,
  and a *paused* one only once.
- `history`: One cluster of three nodes gets 360 remote segments, and another ten times as many. In alternation, a node
  of each is restarted, and replaced with an empty disk.
- `writes`: The load generator writes 1 GiB with and without tiering. Tiering is then turned on for the second topic.
- `directory`: As `backlog`, with a `file://` store. It runs only if named. `--kafka PORT PID` adds a tiered Apache
  Kafka that runs in the same namespace.

The store, the node and the client share the cores. With unlimited bandwidth, processor time therefore limits every
rate, and the tables give it for each process.
"""
