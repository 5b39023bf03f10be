"""Layer 3: the configs that clients see and change."""
