"""Accepted sockets from the accept to the close, with and without TLS, for every port of a node (ADR 42). Layer 3."""
