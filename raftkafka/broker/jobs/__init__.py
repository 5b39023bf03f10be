"""Background work: its kinds, the runner that repeats and retries it, and the node's table of problems."""
