"""The objects of tiered partitions: their names, their bytes, and the batches in them. Pure."""
