"""Layer 3: this broker as a member of its cluster: its registration, its metadata and its way to the controller."""
