"""The leaders' half of a link: they copy the records of their partitions, and store copied offsets. Layer 3."""
