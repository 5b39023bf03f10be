"""Measures and describes the progress of a link."""
