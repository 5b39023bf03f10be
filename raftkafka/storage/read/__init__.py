"""Finds and verifies batches, by offset and by time."""
