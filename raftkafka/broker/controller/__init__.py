"""Layer 3: the duties of the node that leads Raft."""
