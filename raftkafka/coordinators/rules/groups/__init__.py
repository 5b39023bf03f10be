"""Consumer groups: membership, offsets, and their binary formats. Layer 1, pure."""
