"""The leaders' half of links: copies the records of mirrored partitions.

From the top: `copiers` (one for the node), `link_copier` (one for each link), `fetcher` and `broker_copies` (one for each
broker of the source), and `partition_copy` (one for each partition).

- `serving_order`, `stragglers` and `standstill` deal with a source that does not deliver a partition.
- `log_extension`, `lost_markers`, `transactions_in_gaps`, `missed_tombstones`, `quiet_copies` and `end_gap` deal with offsets that the source
  no longer has.
- `copied_offsets` stores the offsets of groups, at their coordinators.
"""
