"""Builders of the parts of a node, one module per part; `node.assembly` puts them together."""
