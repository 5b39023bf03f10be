"""Adds batches to the end of a log."""
