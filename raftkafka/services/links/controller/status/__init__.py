"""Measures and describes the progress of a link. Layer 3."""
