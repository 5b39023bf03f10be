"""Group coordinators, with their log, delayed responses and timeouts."""
