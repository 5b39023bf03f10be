"""Layer 2: opens a log after a clean or unclean shutdown."""
