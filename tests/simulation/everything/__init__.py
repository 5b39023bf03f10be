"""All features in one cluster and on one topic: `make sim SCENARIO=everything`.

Compaction, transactions, all three kinds of group, balancing, tiered storage and ACLs run in one cluster of four nodes,
with a link to a second cluster. All groups have the same coordinator. The source has the faults of `upkeep` and failing
tasks, and the target those of `links`. A test fails unless all features act in one run.
"""
