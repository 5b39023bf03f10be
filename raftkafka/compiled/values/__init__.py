"""Compiled constructors of Python objects."""
