"""Layer 3: transaction coordinators, with their log, timeouts and markers."""
