"""Groups, share groups, transactions and schedules: the features that keep their state in logs of the broker.

Each has a folder for its asynchronous part, and one in `rules` for its pure part. `common` has their log, shards and timers.
See docs/design/coordinators.md.
"""
