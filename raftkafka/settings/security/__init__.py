"""Reads the protocols and logins of listeners from their keys and from JAAS files."""
