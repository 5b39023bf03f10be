"""The segments of a log and their indexes."""
