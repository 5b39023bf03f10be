"""Tiered storage in a node. Layer 3. Only a node with an object store imports this package."""
