"""Histories of writes to a compacted topic, and the comparison of what the cleaners leave of them.

A history has plain, idempotent and transactional producers, both transaction protocols, restarts of producers, aborts,
transactions without records, tombstones and all codecs. Tombstones and markers either expire at once or outlast the
history. The logs are compared after each round, and again after all producers have expired.

The comparison covers:

- each batch that a `read_committed` consumer fetches: its offsets, producer, epoch, sequence number and codec; the
  offset, key, value and time of each record.
- empty batches and markers: which ones stay, and whether a marker or a tombstone has a delete horizon.
- the lists of aborted transactions: the batches that a consumer skips because of them.
- the producers that have not expired: by DescribeProducers.
- the size of the log: the bytes beyond the fetched batches, so a fetch cannot hide what a cleaner has left.
"""
