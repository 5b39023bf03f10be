"""Layer 3: who a client is, and the record of what it was refused."""
