"""The only owners of real I/O - disk, sockets, Raft, peers, other clusters, metrics."""
