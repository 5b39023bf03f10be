"""Reads a settings file, with what it refers to, into values and findings."""
