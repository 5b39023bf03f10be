"""Serves Produce, Fetch and OffsetCommit: decode into a table, admit, check, act, encode. See docs/design/request-path.md."""
