"""Accepted sockets from the accept to the close, with and without TLS, for every port of a node.

See docs/design/connections.md.

After a graceful close, the socket discards input until the peer closes, because a reset could overtake the last
response. It does so for at most 30 s and 16 MiB, and for four sockets of an address.
"""
