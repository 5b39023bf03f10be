"""ZooKeeper's clients on this node: their sessions, their watches, and their reads of the image."""
