"""Continuous backup to the object store, and restores from it (ADR 55). Layer 3.

| step | `controller/` | `leader/` |
|---|---|---|
| repeat the next three steps | `rounds` | |
| note where all logs end | `cut` | `cut`, `compaction_brake` |
| upload the new batches | `upload`, `merge` | `upload` |
| write a restore point | `point_chain` | |
| tell garbage from what is needed | `live_objects` | |
| list and verify | `list_backups`, `verification`, `damage_check` | |
| plan a restore | `choosing`, `restore_plan`, `restore_start` | |
| carry it out | `restore`, `fill`, `group_offsets` | `fill`, `log_fill`, `group_offsets` |

`service` joins the halves. Both read a backup through `sources`, `reader` and `downloads`.
"""
