"""Empty tasks beside Celery and Dramatiq on Redis (METHODS.md#tasks)."""
