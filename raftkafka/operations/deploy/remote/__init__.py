"""`rk deploy --install`: brings the hosts of a cluster to what its directory describes, over SSH.

A run keeps no state of its own. It compares the hosts with the description, so the next run finishes an interrupted one.
"""
