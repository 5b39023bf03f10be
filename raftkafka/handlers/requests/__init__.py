"""Layer 3: the way of a request from a connection to its handler."""
