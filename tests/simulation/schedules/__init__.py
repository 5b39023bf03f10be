"""The scenario `schedules`: delayed delivery while weeks pass (D1 to D9 of docs/internals/invariants.md).

During the faults, the calendar of `weeks` moves by an hour to a week about twice a second. Records are overdue, due in
up to five weeks, malformed or too large for the target. Others are cancelled or aborted, or their writer may not write
to the target. `WITHOUT` can also name the scenario's own faults:

- `wrong_clock`: One node's clock is up to ten days ahead or three days behind. It replaces `clock_jump`.
- `ambush`: A leader crashes between two steps of a delivery, and two days pass.
- `moves`: The replicas and leaders of both topics move.
- `deleted_target`: The target is deleted and created again, or is missing at the start.

In the end, no record may be left waiting, and retention must empty every replica of the schedule.

Not simulated: unclean elections, two wrong clocks, and a target with retention or compaction.
"""
