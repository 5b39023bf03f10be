"""Layer 2: finds and verifies batches, by offset and by time."""
