"""Transactions under faults: a separate scenario, so that the random draws of the ordinary seeds do not change."""
