"""Layer 0: all compiled code."""
