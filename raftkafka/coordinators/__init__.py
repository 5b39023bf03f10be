"""Groups, share groups, transactions and schedules: the features that keep their state in logs of the broker.

Each has a folder for its asynchronous part, and one in `rules` for its pure part. `common` has their log, shards and timers.
See docs/design/coordinators.md.

All shards apply their committed records in one turn of the scheduler (`broker/backlog.py`), and the waiting requests of
a shard have one timer. Offsets and the states of transactions are not test-decoded before their append, because their
encoders refuse all that their decoders would.
"""
