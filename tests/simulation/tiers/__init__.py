"""Tiered storage on a store that fails: the invariants O1 to O10.

Three or four nodes share a store in memory, with a grace period of 1.6 seconds. An operator deletes records, moves
replicas, switches tiering off and on, and creates the topic again. The scenario adds these faults:

- `store_down`, `store_cut`: All requests fail, or those of one node.
- `store_slow`, `store_errors`: Requests take up to 4 seconds, or some of them fail.
- `lost_responses`, `late_writes`: A request that has failed has taken effect, or does so up to 3 seconds later.
- `missing_objects`, `damaged_objects`: For a while, some objects are missing, or have a wrong byte or length.
- `disk_tight`: A disk has only 7 % left.
- `rival`: A copy of the cluster claims the same objects.

Every fifth seed allows unclean elections, and has no transactions. In every eighth, only the store fails, and each
write and local read must take less than 0.3 seconds. In the end, uploads must catch up and no garbage may be left.

Not simulated: compacted history, rates of uploads and downloads, and the adapters of real stores.

The invariants have these limits:

- O1: After a restart, a leader may upload a transaction whose marker is not replicated yet. The coordinator has stored
  its decision by then, so a lost marker is written again with the same outcome. An operator's marker has no such
  record: if it is lost and the operator then chooses the other outcome, the uploaded records keep the first.
- O9: The grace period is measured by a monotonic clock, but a new controller trusts the wall clocks for all but six
  hours of it, of which each later garbage list stands for up to one. The retention is measured by a monotonic clock
  too. For the time before a controller's term, the clock and the count of rounds must both confirm it. A restore keeps
  its restore point only in the cluster's own backup. A controller that can read none of the last 20 restore points
  begins a new backup, and the old one becomes garbage.
- O10: A cluster that has lost the prefix may commit uploads and write restore points until it next renews its claim.
"""
