"""Layer 1, pure: the state of the records of one partition in one share group (KIP-932)."""
