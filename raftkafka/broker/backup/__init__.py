"""Continuous backup to the object store, and restores from it (ADR 55). Layer 3."""
