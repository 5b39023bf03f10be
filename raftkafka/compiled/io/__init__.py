"""Compiled reads, syncs, sends and TLS."""
