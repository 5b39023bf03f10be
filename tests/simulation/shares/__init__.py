"""The scenario `shares`: a share group under all faults, and the checks of S1 to S9.

The seed chooses the group's configs. Two or three workers send every kind of acknowledgement, also for the records of
others. They stall beyond their locks, lose responses and crash. An operator resets offsets, deletes records, adds
partitions, and moves leaders and the coordinator. Only the check of S7 looks inside a node.

Not simulated: unclean elections, configs that change during a run, and several groups on one topic.
"""
