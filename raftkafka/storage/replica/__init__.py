"""Layer 1, pure: the rules of replication. Computes the ISR, high watermark, truncation points and epoch history."""
