"""Classic groups, in which one member assigns the partitions. Pure."""
