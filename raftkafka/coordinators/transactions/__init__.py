"""Transaction coordinators, with their log, timeouts and markers."""
