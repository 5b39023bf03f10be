"""Tiered storage on a store that fails: the invariants O1 to O10."""
