"""Layer 2: adds batches to the end of a log."""
