"""The scenario `backup`: points that are written under faults, and restores from them (O9 to O13)."""
