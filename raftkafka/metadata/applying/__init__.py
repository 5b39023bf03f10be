"""The steps of `metadata.apply`, and the draft that they change. Layer 1, pure."""
