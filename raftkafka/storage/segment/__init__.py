"""Layer 2: the segments of a log and their indexes."""
