"""The compiled append, and the Produce frames that reach it."""
