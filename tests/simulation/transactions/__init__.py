"""Transactions under faults: a separate scenario, so that the random draws of the ordinary seeds do not change.

Transactions contain records and consumer offsets. The producers commit, abort, retry, disappear, and keep writing after
being fenced, while partitions move. Within 14 seconds after the faults end, the last stable offset must reach the high
watermark.
"""
