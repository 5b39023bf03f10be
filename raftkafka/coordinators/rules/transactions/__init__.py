"""Layer 1: producer transactions, their states and transitions. Pure."""
