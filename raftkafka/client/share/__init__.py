"""The consumer of a share group (KIP-932), which acknowledges each record."""
