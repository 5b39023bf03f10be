"""The states of the coordinators, their transitions and their records. Pure."""
