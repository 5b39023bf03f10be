"""The ZooKeeper tree and its sessions as a part of the metadata image. Pure.

Kafka's znodes for brokers, topics, partitions and topic configs are rendered on demand. The few for the controller, the
cluster id, broker configs and quotas are stored.

- A rendered znode's Stat comes from the Raft indexes recorded in its topic and in the partition history. Two changes in
  one Raft entry share a zxid and a watch event.
- Its version is `mzxid - czxid`, which saves a counter per partition. Clients only compare versions for equality.
- A client's write and its metadata command are committed together, so `apply` can report the result. In a `multi`
  request that write runs last, after `apply` has rechecked the versions.
"""
