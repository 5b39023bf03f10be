"""The scenario `pipelines`: idempotent producers that keep five requests in flight, as librdkafka does."""
