"""What a backup costs the writers and the store, and how fast a restore is."""
