"""The way of a request from a connection to its handler."""
