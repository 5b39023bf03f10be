"""Layer 1: authentication and authorization, without I/O."""
