"""The scenario `standby`: two sites fail over and back while rights change, and their links stand still.

Two sites follow the runbook ops/runbooks/standby-site.md and change roles up to four times, or follow each other. They
have the faults of `links`, except those that destroy data. In over a third of the runs, a link stands still for more
than a minute (`standby/standstills.py`).

Not simulated: a second failover before the link back has read the ACLs and quotas.
"""
