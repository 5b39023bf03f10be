"""Authorization: every request is checked before it reaches its handler."""
