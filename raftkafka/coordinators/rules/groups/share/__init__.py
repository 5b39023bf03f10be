"""What the coordinator knows of a share group (KIP-932). Pure."""
