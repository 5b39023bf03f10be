"""A careless operator: mistakes with stores, copies, clocks and settings, and the remedies that the product suggests."""
