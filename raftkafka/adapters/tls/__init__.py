"""TLS for accepted connections."""
