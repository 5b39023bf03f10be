"""A node's connections to other nodes, and to the sources of links."""
