"""Layer 4: a node's metrics for Prometheus."""
