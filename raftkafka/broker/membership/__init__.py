"""This broker as a member of its cluster: its registration, its metadata and its way to the controller."""
