"""The duties of the node that leads Raft."""
