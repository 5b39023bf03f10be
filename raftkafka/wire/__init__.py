"""Bytes to requests and responses to bytes, without I/O."""
