"""A node's metrics for Prometheus."""
