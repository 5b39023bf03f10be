"""Classic groups, in which one member assigns the partitions. Layer 1, pure."""
