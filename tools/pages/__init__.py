"""Generators of the reference pages. A test keeps each committed page current."""
