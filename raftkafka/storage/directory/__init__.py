"""A log directory, and what it knows of its logs."""
