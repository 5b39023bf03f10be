"""The leaders' half of backups and restores: the steps that read or write a partition's log."""
