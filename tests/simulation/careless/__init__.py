"""A careless operator: mistakes with stores, copies, clocks and settings, and the remedies that the product suggests.

Three nodes, or one, have tiering and the backup. Nothing fails by itself. The operator makes up to three of these
mistakes, which `FAULTS` can name:

- `empty_store`, `foreign_store`: All nodes restart with an empty store, or with that of an unrelated cluster.
- `unshared_store`, `unnoticed`: One node restarts with a store of its own. In the second, the operator never looks.
- `emptied_store`, `partly_emptied_store`: The store loses all objects, or some.
- `older_store`: An older copy overwrites the store, or the nodes restart with it.
- `rehearsal`, `successor`: A second cluster starts from copies of the disks. In the second, it replaces the lost
  original.
- `clock_jump`: Clocks jump by up to ten days forward or one day back.
- `mistyped_retention`: `backup.retention.ms` is far too short for a while.
- `late_restore`: Besides the others: the new cluster starts after the retention of the topics has passed.

The operator then follows the advice in the product's messages, and runs a restore. It finds the advice by its wording,
so a reworded message may need a new pattern in `careless/remedies.py` or `careless/restores.py`. The docstrings of
`careless/last_copy.py` and `careless/restores.py` state the checks.

Not simulated: transactions, compaction, groups, stores that are directories, and a clock that jumps beyond a topic's
retention.
"""
