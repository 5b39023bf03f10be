"""The parts of the scenario `link`: copies of a backlog, MirrorMaker 2, and the turns of a node with many mirrors.

A link and MirrorMaker 2 (4.4.0) copy the same backlogs from one Apache Kafka 4.4.0 broker. Each writes to a raftkafka
node of its own, and both nodes have the same settings.

| workload | records in a batch | bytes in a record | batches in a backlog |
|---|---|---|---|
| 100 B records, 16 kB batches | 150 | 100 | 9,000 |
| 1 kB records, 16 kB batches | 16 | 1,000 | 24,000 |
| 1 kB records, lz4 | 64 | 1,000 | 6,000 |
| 100 B records, one in a batch | 1 | 100 | 600,000 |

- A round. Both sides first copy a few records of a new topic with 12 partitions. Then the link is paused and
  MirrorMaker's process is suspended, while the load generator writes the backlog. They copy it one after the other, and
  the order alternates. The time runs from the order to resume until the target has all records. It includes the link's
  reconnection, but neither MirrorMaker's start nor its warm-up. Rates count the bytes before compression. `worst_ratio`
  compares the link's slowest round with MirrorMaker's fastest.
- MirrorMaker's settings. It has one task for each core, and the heap (256 MB to 2 GB) and collector of its start
  script. It polls 5,000 records at once, and sends batches of 256 KiB with five requests in flight. It only copies
  records: heartbeats, checkpoints and offset syncs are off, and it does not compress again. `link/mirror_maker.py` has
  all settings.
- Memory. The peak resident size of the whole node that runs the link is compared with that of MirrorMaker's process,
  without its target node. The node's peak includes serving the reads of the check. `growth_of_the_node` is the node's
  peak minus its size before it had a link.
- Checks. A round fails unless each partition of both copies ends at the source's offset. In the link's copy, each batch
  must also have the source's offset and checksum.

MirrorMaker needs a longer `--warm-up` to reach its full rate in the first workload. Its memory depends on the 2 GB that
its heap may take. `tests/conformance/links/test_distant_move.py` measures how long writers pause when tiered topics and
1,000 groups move from an Apache Kafka that is 40 ms away.

The longest turn is measured as in `stalls`, on one node with the default flush policy. It mirrors one topic of 1,000
partitions, and a second node then mirrors 1,000 topics. The source has 300 groups: three read all partitions, and the
others ten each. The limit is 50 ms in each phase.

- creation and backlog: the link is created, and copies 160 kB in each partition and all offsets.
- trickle: twice a second for 6 seconds, each partition gets a record and each group commits.
- status: the link is described with all partitions.
- pause and resume: each partition gets a record while the link is paused.
- promotion: the whole link is promoted.
"""
