"""Captures: slices of a Kafka cluster saved to a file, and loaded into a local cluster (docs/guides/capture.md)."""
