"""Layer 2: a log directory, its checkpoints and its inventory."""
