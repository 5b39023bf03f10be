"""The write journal: the log directory of one node, without Raft and without a network.

One log directory runs without Raft and a network, so a seed takes about 0.1 s. Each process is killed, loses power or
shuts down, and the next one compares its logs with a model. A crash is aimed at one kind of work, such as a commit, a
checkpoint or a replay. The other faults are `disk_full`, `failing_sync`, `failing_write`, `slow_disk`, and a `bit_flip`
in a commit.
"""
