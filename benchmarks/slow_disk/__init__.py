"""The service on one node with default settings, whose every sync is delayed as on a cloud volume."""
