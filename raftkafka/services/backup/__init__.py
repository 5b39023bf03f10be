"""Continuous backup to the object store, and restores from it (docs/design/object-store.md).

| step | `controller/` | `leader/` |
|---|---|---|
| repeat the next three steps | `backup_rounds`, `round_requests` | |
| note where all logs end | `consistent_cut` | `consistent_cut`, `compaction_brake` |
| upload the new batches | `upload`, `extent_merge` | `upload` |
| write a restore point | `point_chain` | |
| tell garbage from what is needed | `live_objects` | |
| find lost objects | `object_check`, `loss_search`, `store_doubts` | `upload`, by `repair_requests` |
| list and verify | `list_backups`, `verification`, `damage_check` | |
| plan a restore | `point_choice`, `completeness`, `neighbours`, `restore_plan`, `earlier_records`, `empty_topics`, `restore_duration`, `restore_start` | |
| carry it out | `restore`, `clearing`, `restore_fill`, `group_offsets` | `restore_fill`, `restored_log`, `group_offsets` |

`service` joins the halves. Both read a backup through `sources`, `reader` and `downloads`. A node
that stops uses `last_point` and `unsaved`.

A restored log skips offsets. A lost cluster's last offsets are unknown, so the skip has a margin. The margin grows with
time, so that a repeated restore passes the first.
"""
