"""Compiled functions on the bytes of batches."""
