"""The objects of a continuous backup. Layer 2, pure."""
