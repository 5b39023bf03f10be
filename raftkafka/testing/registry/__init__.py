"""Layer 6: a schema registry with Confluent's REST API, for tests; see docs/guides/schema-registry.md and ADR 33."""

from __future__ import annotations

from raftkafka.testing.registry.server import SchemaRegistry

__all__ = ["SchemaRegistry"]
