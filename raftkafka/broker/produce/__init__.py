"""Checks and appends the rows of Produce requests, and waits for their commits."""
