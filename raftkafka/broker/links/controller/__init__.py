"""The controller's half of a link: its metadata, its status, its survey and its promotion. Layer 3."""
