"""The rules of replication. Computes the ISR, high watermark, truncation points and epoch history. Pure."""
