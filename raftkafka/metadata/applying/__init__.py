"""The steps of `metadata.apply`, and the draft that they change. Pure."""
