"""Consumer groups: membership, offsets, and their binary formats. Pure."""
