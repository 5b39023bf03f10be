"""Layer 3: group coordinators, with their log, delayed responses and timeouts."""
