"""Automatic balancing, repair and voter replacement under faults: `make sim SCENARIO=upkeep`."""
