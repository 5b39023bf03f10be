"""Layer 3: what the broker does for a schema registry. It keeps the log, and judges the callers (ADR 53)."""
