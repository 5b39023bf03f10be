"""Kafka's own protocol: its frames and layouts, over the same requests and responses as the native protocol."""
