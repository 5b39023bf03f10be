"""Empty tasks beside Celery and Dramatiq on Redis (README.md#tasks)."""
