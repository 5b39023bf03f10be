"""Producer transactions, their states and transitions. Pure."""
