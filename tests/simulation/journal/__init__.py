"""The write journal: the log directory of one node, without Raft and without a network."""
