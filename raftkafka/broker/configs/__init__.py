"""The configs that clients see and change."""
