"""Layer 3: checks and appends the rows of Produce requests, and waits for their commits."""
