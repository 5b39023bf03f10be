"""Layer 4: TLS for accepted connections."""
