"""Accepted sockets from the accept to the close, with and without TLS, for every port of a node.

See docs/design/connections.md.
"""
