"""Compares a cluster file with a cluster, and finds the changes and the options that they need."""
