"""Checks that nodes give back what clients, groups and topics have used, and that idle connections are cheap."""
