"""Serves fetches of consumers and followers."""
