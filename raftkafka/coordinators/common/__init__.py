"""Layer 3: what the coordinators of groups and of transactions share."""
