"""The schema registry, with Confluent's REST API.

See docs/guides/schema-registry.md and docs/design/schema-registry.md.
"""
