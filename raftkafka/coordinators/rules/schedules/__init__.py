"""The state of one partition of a schedule: which records wait, and which are on their way. Pure."""
