"""The controller's half of backups and restores: it plans each step, and asks the leaders to take it."""
