"""What the broker does for a schema registry. It keeps the log, and judges the callers.

See docs/design/schema-registry.md.
"""
