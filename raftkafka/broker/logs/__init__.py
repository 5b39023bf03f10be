"""Layer 3: the log directories of this broker, and the background work on their logs."""
