"""Layer 1, pure: what the coordinator knows of a share group (KIP-932)."""
