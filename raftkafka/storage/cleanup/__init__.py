"""Layer 2: retention and compaction."""
