"""Layer 4: the schema registry, with Confluent's REST API; see docs/guides/schema-registry.md and ADR 53."""
