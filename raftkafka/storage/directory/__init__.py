"""Layer 2: a log directory, and what it knows of its logs."""
