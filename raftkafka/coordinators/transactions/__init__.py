"""Transaction coordinators, with their log, timeouts and markers.

A transaction waits for its durable writes one after the other: each addition of partitions, its batches and offsets,
and its decision. The markers and the record of its completion follow the response, and delay only the producer's next
transaction.
"""
